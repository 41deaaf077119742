"""The index finds the same objects as their selectors do."""

import pytest

from chaosd.k8s.selector import Selector
from chaosd.risks.selector_index import SelectorIndex


@pytest.mark.parametrize("text", ["n=2", "n!=2", "n in (1,2)", "n", "!n", "n>1", "n<2"])
def test_the_index_agrees_with_the_selector(text):
    selector = Selector.parse(text)
    index = SelectorIndex()
    index.add("shop", selector, "web")
    for labels in ({}, {"n": "1"}, {"n": "2"}):
        assert index.of("shop", labels) == (("web",) if selector.matches(labels) else ())

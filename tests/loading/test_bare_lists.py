"""Lists without brackets mean the same as with them."""

import json

import pytest
import yaml
from jsonschema import validators

from chaosd.loading.load import load_text
from tests.cli.support import ROOT

FILE = """\
policies:
  - name: web
    target: pod
    action: evict
    schedule: {{every: 2h}}
    after: {after}
frontDoor:
  classes: {classes}
  addresses: {addresses}
  hosts: {hosts}
  ports: {ports}
"""
USUAL = {"after": [], "classes": ["a"], "addresses": ["a.example"], "hosts": [], "ports": [80]}
SCHEMA = json.loads((ROOT / "deploy/chart/values.schema.json").read_text())


def write(key, value):
    return FILE.format(**USUAL | {key: value})


def fits_chart(text):
    errors = validators.validator_for(SCHEMA)(SCHEMA).iter_errors({"config": yaml.safe_load(text)})
    return not any("config" in error.path for error in errors)


@pytest.mark.parametrize(
    ("key", "value"),
    [
        ("after", "evict"),
        ("after", "evict, crash"),
        ("classes", "nginx"),
        ("classes", "nginx,alb"),
        ("addresses", "203.0.113.9"),
        ("addresses", "203.0.113.0/28, lb.example.com"),
        ("hosts", "cafe.example.com"),
        ("ports", "8443"),
        ("ports", "80, 443"),
        ("ports", "1,65535"),
    ],
)
def test_brackets_may_be_left_out(key, value):
    bare = load_text(write(key, value), {})
    assert bare.problems == ()
    assert bare == load_text(write(key, f"[{value}]"), {})
    assert fits_chart(write(key, f"[{value}]"))
    assert fits_chart(write(key, value)) is (key == "after")


@pytest.mark.parametrize(
    ("key", "value", "says"),
    [
        ("after", '""', "not a valid failure"),
        ("after", '","', "not a valid failure"),
        ("after", "evict; crash", "not a valid failure"),
        ("classes", "[<none>]", "or default for an Ingress"),
        ("ports", "80, 65536", "at most 65535"),
        ("ports", "80, 0", "at least 1"),
        ("ports", "80, https", "whole number"),
        ("ports", "80-443", "whole number"),
        ("ports", "true", "whole number"),
    ],
)
def test_each_entry_is_still_checked(key, value, says):
    assert says in load_text(write(key, value), {}).problems[0].message
    assert not fits_chart(write(key, value))

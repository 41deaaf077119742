"""Rich's console, for the sandbox and live screens. Other output doesn't wait for its import."""

from rich.console import Console

out = Console(markup=False, highlight=False, emoji=False, soft_wrap=True)

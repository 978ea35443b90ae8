"""Carries finished HTML through mkdocs inside comments. mkdocs loads this file as a hook, and calls the `on_` functions.

Its Markdown parser takes quadratic time for raw HTML, and its search plugin parses even the pages that are not searched.
"""

import base64
import re
from typing import Any


def wrap(html: str) -> str:
    return f"<!--html {base64.b64encode(html.expandtabs(4).encode()).decode()}-->"


def unwrap(text: str) -> str:
    return re.sub(r"<!--html ([\w+/=]*)-->", lambda match: base64.b64decode(match[1]).decode(), text)


def on_page_content(content: str, page: Any, config: Any, **_: Any) -> str:
    """Precedes the indexing for the search."""
    return unwrap(content) if page.file.src_uri in config["extra"]["searched"] else content


def on_post_page(output: str, **_: Any) -> str:
    return unwrap(output)

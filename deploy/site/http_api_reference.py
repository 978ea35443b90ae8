"""Generates the Markdown reference for the HTTP lock API."""

import json
from pathlib import Path

from openapi_reference import Renderer

SOURCE = "server/http/openapi.json"
INTRODUCTION = f"""This page lists the requests, fields and errors of the [OpenAPI description](../../{SOURCE}).
[HTTP API](../programs/http.md) explains how to use them safely."""


def page(root: Path) -> str:
    # A watch sends each Event as JSON within a string, so no schema refers to it.
    return Renderer(json.loads((root / SOURCE).read_text(encoding="utf-8"))).page("HTTP API reference", INTRODUCTION, ("Event",))

"""Generates the Markdown reference for the admin API."""

from pathlib import Path

import yaml  # type: ignore[import]
from openapi_reference import Renderer

SOURCE = "server/admin/openapi.yaml"
INTRODUCTION = f"""Your tools can inspect locks and operate a cluster through any server's `admin` address, by default 127.0.0.1:7313.
For example, this request shows who holds a key and who waits for it:

    curl -G http://127.0.0.1:7313/v1/lock --data-urlencode key=nightly-report

This page lists the routes, fields and errors of the [OpenAPI description](../../{SOURCE}). OpenAPI Generator can make a
client from it. Such a client needs a body for every POST, so pass an empty object if you have no fields to send."""


def page(root: Path) -> str:
    return Renderer(yaml.safe_load((root / SOURCE).read_text(encoding="utf-8"))).page("Admin API reference", INTRODUCTION)

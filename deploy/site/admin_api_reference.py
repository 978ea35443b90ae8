"""Generates the Markdown reference for the admin API."""

from pathlib import Path

import yaml  # type: ignore[import]
from openapi_reference import Renderer

SOURCE = "server/admin/openapi.yaml"
INTRODUCTION = f"This page lists the routes, fields and errors of the [OpenAPI description](../../{SOURCE})."


def page(root: Path) -> str:
    return Renderer(yaml.safe_load((root / SOURCE).read_text(encoding="utf-8"))).page("Admin API reference", INTRODUCTION)

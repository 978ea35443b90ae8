"""Renders an OpenAPI description as Markdown. It knows only the parts of OpenAPI that Loquet's two descriptions use."""

import json
from collections.abc import Iterator
from typing import Any

Node = dict[str, Any]


def name_of(reference: Node) -> str:
    return str(reference["$ref"].rpartition("/")[2])


def link(name: str) -> str:
    return f"[{name}](#{name.lower()})"


def table(head: tuple[str, ...], rows: list[tuple[str, ...]]) -> list[str]:
    return ["\n".join(f"| {' | '.join(row)} |" for row in (head, ("---",) * len(head), *rows))] if rows else []


def limits_of(schema: Node) -> str:
    sentences = []
    if "maximum" in schema:
        sentences.append(f"The range is {schema['minimum']:,} to {schema['maximum']:,}.")
    if "default" in schema:
        sentences.append(f"The default is `{json.dumps(schema['default'])}`.")
    return " ".join(sentences)


class Renderer:
    """Each method returns paragraphs. An object with a name gets a section once something links to it."""

    def __init__(self, api: Node) -> None:
        self.api = api
        self.linked: list[str] = []

    def resolve(self, node: Node) -> Node:
        if "$ref" not in node:
            return node
        _, _, kind, name = node["$ref"].split("/")
        return {**self.api["components"][kind][name], **{key: value for key, value in node.items() if key != "$ref"}}

    def is_named_object(self, schema: Node) -> bool:
        return "$ref" in schema and bool(self.resolve(schema).keys() & {"properties", "allOf"})

    def type_of(self, schema: Node) -> str:
        if self.is_named_object(schema):
            if name_of(schema) not in self.linked:
                self.linked.append(name_of(schema))
            return link(name_of(schema))
        schema = self.resolve(schema)
        if "enum" in schema:
            return " or ".join(f"`{value if isinstance(value, str) else json.dumps(value)}`" for value in schema["enum"])
        if "anyOf" in schema or "allOf" in schema:
            return (" or " if "anyOf" in schema else " with ").join(map(self.type_of, schema.get("anyOf") or schema["allOf"]))
        types = schema["type"] if isinstance(schema["type"], list) else [schema["type"]]
        return " or ".join(f"array of {self.type_of(schema['items'])}" if each == "array" else each for each in types)

    def row(self, name: str, schema: Node, is_optional: bool) -> tuple[str, ...]:
        details = schema if self.is_named_object(schema) else self.resolve(schema)
        meaning = f"{details.get('description', '')} {limits_of(details)}".strip()
        return f"`{name}`", self.type_of(schema) + (" (optional)" if is_optional else ""), meaning

    def rows(self, schema: Node, prefix: str = "") -> Iterator[tuple[str, ...]]:
        """The fields of a nested object without a name follow their parent, as in `peers[].node`."""
        for name, field in schema.get("properties", {}).items():
            yield self.row(prefix + name, field, name not in schema.get("required", [name]))
            yield from self.rows(field, f"{prefix}{name}.")
            yield from self.rows(field.get("items", {}), f"{prefix}{name}[].")

    def fields(self, schema: Node) -> list[str]:
        parts = schema.get("allOf", [schema])
        bases = [self.type_of(part) for part in parts if "$ref" in part]
        rows = [row for part in parts for row in self.rows(part)]
        inherited = [f"It has the fields of {' and '.join(bases)}, and these:"] if bases else []
        return [schema.get("description", ""), *inherited, *table(("Field", "Type", "Meaning"), rows)]

    def body(self, message: Node, introduction: str) -> list[str]:
        """Lists the fields of a body in place, unless the description uses its schema elsewhere too."""
        (content,) = message["content"].values()
        schema = content.get("schema", {})
        if "anyOf" in schema or ("$ref" in schema and json.dumps(self.api).count(json.dumps(schema["$ref"])) > 1):
            return [f"{introduction} See {self.type_of(schema)}."]
        return [introduction, *self.fields(self.resolve(schema))]

    def operation(self, method: str, path: str, operation: Node) -> list[str]:
        permission = f" (permission: {operation['x-permission']})" if "x-permission" in operation else ""
        parameters = [self.row(each["name"], {**self.resolve(each["schema"]), **each}, not each.get("required"))
                      for each in map(self.resolve, operation.get("parameters", [])) if each["in"] != "path"]
        text = [f"### {operation['summary']}", f"`{method.upper()} {path}`{permission}", operation.get("description", ""),
                *table(("Parameter", "Type", "Meaning"), parameters)]
        if "requestBody" in operation:
            text += self.body(operation["requestBody"], "The request has a JSON body.")
        shared = []
        for status, response in operation["responses"].items():
            if "$ref" in response:
                name = name_of(response)
                shared.append(f"{'other 4xx' if status == 'default' else status} [{name}](#response-{name.lower()})")
            elif status == "200":
                text += self.body(response, f"**200.** {response['description']}")
            else:
                text.append(f"**{status}.** {response['description']}")
        return text + [f"Common responses: {', '.join(shared)}."] * bool(shared)

    def shared_response(self, name: str, response: Node) -> list[str]:
        schema = response["content"]["application/json"]["schema"]
        base, *narrowed = schema.get("allOf", [schema])
        codes = "".join(f", and its `error` is {self.type_of(part['properties']['error'])}" for part in narrowed)
        headers = "".join(f" The response has a `{header}` header." for header in response.get("headers", {}))
        return [f"### Response: {name}", response["description"], f"The body is {self.type_of(base)}{codes}.{headers}"]

    def page(self, title: str, introduction: str, more_objects: tuple[str, ...] = ()) -> str:
        text = [f"# {title}", introduction, self.api["info"]["description"]]
        for tag in self.api.get("tags", [{"name": "Requests"}]):
            text += [f"## {tag['name']}", tag.get("description", "")]
            for path, methods in self.api["paths"].items():
                for method, operation in methods.items():
                    if tag["name"] in operation.get("tags", ["Requests"]):
                        text += self.operation(method, path, operation)
        text.append("## Common responses")
        for name, response in self.api["components"]["responses"].items():
            text += self.shared_response(name, response)
        text.append("## Objects")
        self.linked += more_objects
        for name in self.linked:  # grows while the objects are rendered
            text += [f"### {name}", *self.fields(self.api["components"]["schemas"][name])]
        return "\n\n".join(filter(None, text))

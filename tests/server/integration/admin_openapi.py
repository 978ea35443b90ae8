"""Checks requests and responses of the admin API against server/admin/openapi.yaml."""

import re
import urllib.parse

import jsonschema
import yaml

from tests.support import lqadmin
from tests.support.lqprograms import ROOT

API = yaml.safe_load((ROOT / "server/admin/openapi.yaml").read_text(encoding="utf-8"))
OPERATIONS = {(method.upper(), path): operation for path, methods in API["paths"].items() for method, operation in methods.items()}


def resolve(node):
    if "$ref" not in node:
        return node
    _, _, kind, name = node["$ref"].split("/")
    return API["components"][kind][name] | {key: value for key, value in node.items() if key != "$ref"}


def strict(schema):
    """Returns a schema that refuses undocumented fields, and requires each field whose description does not begin with "Only"."""
    schema = dict(resolve(schema))
    if "allOf" in schema:
        schema |= {"type": "object", "properties": {k: v for part in schema.pop("allOf") for k, v in strict(part)["properties"].items()}}
    if "properties" in schema:
        fields = schema["properties"] = {name: strict(field) for name, field in schema["properties"].items()}
        schema.setdefault("required", [name for name, field in fields.items() if not field.get("description", "").startswith("Only")])
        schema["additionalProperties"] = False
    if "items" in schema:
        schema["items"] = strict(schema["items"])
    if "anyOf" in schema:
        schema["anyOf"] = [strict(each) for each in schema["anyOf"]]
    return schema


def validate(body, message):
    validator = jsonschema.Draft202012Validator(strict(message["content"]["application/json"]["schema"]))
    errors = [cause for error in validator.iter_errors(body) for cause in error.context or [error]]
    assert not errors, "\n".join(f"{error.json_path}: {error.message[:300]}" for error in errors)


def ask(server, method, path, body=None, node=None, **parameters):
    """Sends a request, checks it and its response, and returns (status, body). `node` fills in the path."""
    operation = OPERATIONS[method, path]
    assert parameters.keys() <= {each["name"] for each in operation.get("parameters", [])}, parameters
    if body is not None:
        validate(body, operation["requestBody"])
    url = f"{path.format(node=node)}?{urllib.parse.urlencode(parameters)}"
    status, answer = server.ask(method, url, body, timeout=lqadmin.PATIENCE)
    response = resolve(operation["responses"].get(str(status)) or operation["responses"]["default"])
    if "application/json" in response["content"]:
        validate(answer, response)
        if status >= 400:
            cause = f"`{answer['error']}`" if str(status) in operation["responses"] else f"{status}[^:]* `{answer['error']}`"
            assert re.search(cause, response["description"]), (url, status, answer)
    return status, answer

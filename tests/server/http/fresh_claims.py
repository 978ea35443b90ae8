"""A schemathesis hook. It applies three rules that a schema cannot express to generated values that are valid by themselves:
a client never reuses a claim, a limit equals the size of the pool, and a count has a pool of at least that size.
"""
import re
import secrets

import schemathesis

VALID = re.compile(r"(?!0{32}|0{8}(-0{4}){3}-0{12})([0-9a-f]{32}|[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12})", re.I | re.A)


def is_count(value):
    return type(value) in (int, float) and 1 <= value <= 65535 and value == int(value)


@schemathesis.hook
def before_call(context, case, kwargs):
    if not isinstance(case.body, dict):
        return
    claim, pool = case.body.get("claim"), case.body.get("pool")
    size = len(pool) if isinstance(pool, list) else pool
    if is_count(size) and is_count(case.body.get("limit")):
        case.body["limit"] = size
    if is_count(count := case.body.get("count")) and count <= 64:
        case.body["count"] = min(count, size) if is_count(size) else None
    if isinstance(claim, str) and VALID.fullmatch(claim):
        case.body["claim"] = "".join(digit if digit == "-" else secrets.choice("0123456789abcdef") for digit in claim)

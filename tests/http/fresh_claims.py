"""A schemathesis hook. A client must never reuse a claim, so this replaces each valid one that was generated."""
import re
import secrets

import schemathesis

VALID = re.compile(r"(?!0{32}|0{8}(-0{4}){3}-0{12})([0-9a-f]{32}|[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12})", re.I | re.A)


@schemathesis.hook
def before_call(context, case, kwargs):
    claim = case.body.get("claim") if isinstance(case.body, dict) else None
    if isinstance(claim, str) and VALID.fullmatch(claim):
        case.body["claim"] = "".join(digit if digit == "-" else secrets.choice("0123456789abcdef") for digit in claim)

"""The pools of the mutant client (see client.py)."""

import re

from acquisition import CallFailed


class Slots:
    def __init__(self, fields, has):
        self.items = fields["items"].split("\n") if "items" in fields else []
        self.size = len(self.items) or int(fields["pool"])
        is_repeated = len(set(self.items)) < len(self.items) and not has("allows_duplicates")
        is_malformed = any(not 0 < len(item.encode()) < 256 or re.search("[\0-\x1f\x7f-\x9f]", item) for item in self.items)
        has_other_limit = (int(fields.get("limit", self.size)) != self.size or fields.get("limit") == "65535") and not has("ignores_limit")
        if is_repeated or is_malformed or has_other_limit or self.size > 65535:
            raise CallFailed("invalid")
        self.count = int(fields.get("count", 1))
        if self.count > min(self.size, 64) and not has("any_count"):
            raise CallFailed("invalid", "the count is too large")
        text = "".join(item + "\n" for item in (sorted(self.items) if has("sorts_items") else self.items))
        fits = len(self.items) <= 256 and len(text if has("counts_characters") else text.encode()) <= 16384
        self.list = text.encode() if fits else b""
        self.digest = 0xcbf29ce484222325
        for byte in self.size.to_bytes(2, "little" if has("little_endian_size") else "big") + text.encode():
            self.digest = (self.digest ^ byte) * 0x100000001b3 % 2**64

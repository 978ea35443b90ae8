"""Checks the golden vectors without any of the project's C: that the files are well formed (README.md
beside this file), and that frames packed with `struct` straight from the protocol page give the same bytes.

usage: python3 -m tests.unit.golden.check_golden FILE...     prints what is wrong, then "N passed, N failed"
"""

import json
import struct
import sys

from tests.support import junit

# The tables of the protocol page: fields before the key, then what stands before the line feed.
REQUESTS = {
    "A": (">cBBQ", ("wait", "lease", "owner"), "key"),
    "R": (">cQ", ("token",), "key"),
    "K": (">cBQ", ("lease", "token"), "key"),
    "C": (">cQ", ("owner",), "key"),
    "P": (">cQ", ("nonce",), None),
    "I": (">c", (), "text"),
    "S": (">cIIHQ", ("wait_ms", "lease_ms", "limit", "owner"), "key"),
    "L": (">cIQ", ("lease_ms", "token"), "key"),
    "W": (">cH", ("index",), "key"),
    "X": (">cIQ", ("lease_ms", "token"), "key"),
    "V": (">cIIHQ", ("wait_ms", "lease_ms", "limit", "owner"), "key"),
    "O": (">cBQ", ("mode", "id"), "key"),
    "U": (">cQ", ("id",), "key"),
    "Q": (">cIIHQ16sIQ", ("wait_ms", "lease_ms", "limit", "owner", "claim", "attempt", "pool"), "key"),
    "Z": (">cQ16sI", ("owner", "claim", "attempt"), "key"),
    "H": (">cQQ", ("token", "owner"), "key"),
    "J": (">cIIHQ16sIQBB", ("wait_ms", "lease_ms", "limit", "owner", "claim", "attempt", "pool", "count", "has_list"), "key"),
    "Y": (">cBH", ("kind", "index"), "key"),
    "r": (">cQQ", ("token", "owner"), "key"),
    "n": (">cIHQ16sI", ("lease_ms", "limit", "owner", "claim", "attempt"), "key"),
}
ANSWERS = {
    "A": (">cQQ", ("token", "owner"), "key"),
    "T": (">cQ", ("owner",), "key"),
    "B": (">cQ", ("owner",), "key"),
    "R": (">cQ", ("token",), "key"),
    "N": (">cQ", ("token",), "key"),
    "K": (">cQ", ("token",), "key"),
    "P": (">cQ", ("nonce",), None),
    "E": (">cB", ("code",), "text"),
    "I": (">cBB", ("level", "ready"), "text"),
    "F": (">cBBQ", ("failed", "reason", "number"), "key"),
    "W": (">cHHHIQI", ("index", "holders", "limit", "waiters", "held", "left"), "key"),
    "X": (">cQ", ("token",), "key"),
    "D": (">cQ", ("instance",), None),
    "O": (">cQQQH", ("id", "instance", "revision", "holders"), "key"),
    "Z": (">cQ", ("owner",), "key"),
    "G": (">cQQH", ("token", "owner", "slot"), "key"),
    "H": (">cQBIH", ("owner", "is_held", "left", "slot"), "key"),
    "J": (">cQQ", ("token", "owner"), "key"),
    "M": (">cQ", ("owner",), "key"),
    "Y": (">cHHHIQIH", ("index", "holders", "limit", "waiters", "held", "left", "reservations"), "key"),
    "r": (">cQQ", ("owner", "instance"), "key"),
}
# The parts that precede the key. Their lengths end the header, in the same order.
REQUEST_PARTS = {"V": ("value",), "Q": ("value",), "J": ("list", "value"), "r": ("value",), "n": ("previous", "value")}
ANSWER_PARTS = {
    "W": ("name",), "O": ("name", "value"), "J": ("slots",), "M": ("text",), "Y": ("name", "reservation", "items"), "r": ("name", "value"),
}
PART_MAXIMA = {"name": 255, "reservation": 255, "value": 1024, "list": 16384, "slots": 128, "text": 1024, "items": 16512}
PART_MAXIMA["previous"] = PART_MAXIMA["list"]  # beyond 1024 it is out of range, but still a frame
DIRECTIONS = {"request": REQUESTS, "answer": ANSWERS}
missing = {direction: set(table) for direction, table in DIRECTIONS.items()}  # ops that no file had so far
LONG = ("owner", "token", "nonce", "number", "held", "instance", "id", "revision", "pool")
MAXIMA = {"limit": 65535, "index": 65535, "holders": 65535, "slot": 65535, "reservations": 65535}  # u16; those of u32:
MAXIMA.update(dict.fromkeys(("wait_ms", "lease_ms", "waiters", "left", "attempt"), (1 << 32) - 1))
KEY_MAX = 1024


class Wrong(Exception):
    """What is wrong with a vector."""


def expect(condition, text):
    if not condition:
        raise Wrong(text)


def number(field, value):
    """Small numbers are JSON numbers; u64 are 16 hexadecimal digits, since many JSON readers round them."""
    if field in LONG:
        expect(isinstance(value, str) and len(value) == 16, f"{field} is not 16 digits")
        return int(value, 16)
    if field == "claim":
        expect(isinstance(value, str) and len(value) == 32, "claim is not 32 digits")
        return bytes.fromhex(value)
    if field == "failed":
        expect(value in REQUESTS, "failed is no request")
        return ord(value)
    most = MAXIMA.get(field, 255)
    expect(type(value) is int and 0 <= value <= most, f"{field} is not 0 to {most}")
    return value


def encode_part(frame, part):
    if part == "items":
        items = [item.encode("utf-8") for item in frame["items"]]
        expect(len(items) == len(frame["slots"]), "each slot needs one item")
        return b"".join(struct.pack(">HB", slot, len(item)) + item for slot, item in zip(frame["slots"], items))
    if part == "slots":
        return b"".join(struct.pack(">H", slot) for slot in frame["slots"])
    return bytes.fromhex(frame[part]) if part == "value" else frame[part].encode("utf-8")


def encode(table, frame):
    expect(frame.get("op") in table, "op of another direction")
    layout, fields, body = table[frame["op"]]
    parts = (ANSWER_PARTS if table is ANSWERS else REQUEST_PARTS).get(frame["op"], ())
    names = {"op", *fields, *parts} | ({body} if body else set()) | ({"slots"} if "items" in parts else set())
    expect(set(frame) == names, f"fields are {sorted(frame)}, not {sorted(names)}")
    header = struct.pack(layout, frame["op"].encode(), *(number(f, frame[f]) for f in fields))
    text = frame[body].encode("utf-8") if body else b""
    expect(len(text) <= KEY_MAX and b"\n" not in text, "key or text too long, or with a line feed")
    expect(text or body != "key", "a frame without its key")
    expect(frame.get("lease", 1) > 0, "a frame with lease 0")
    encoded = {part: encode_part(frame, part) for part in parts}
    for part, data in encoded.items():
        expect(len(data) <= PART_MAXIMA[part], f"{part} too long")
        header += struct.pack(">B" if PART_MAXIMA[part] == 255 else ">H", len(data))
    return header + b"".join(encoded.values()) + text + b"\n"


def check_vector(table, vector):
    expect({"name", "hex"} <= set(vector), "name or hex is missing")
    kinds = set(vector) & {"frame", "error", "more"}
    expect(len(kinds) == 1 and len(vector) == 3, "wants exactly one of frame, error, more")
    data = bytes.fromhex(vector["hex"])
    expect(vector["hex"] == data.hex(), "hex is not plain lower case")
    if "frame" in vector:
        expect(encode(table, vector["frame"]) == data, "struct packs it differently")
    elif "error" in vector:
        expect(vector["error"] in (1, 2, 3, 4, 5, 13), "error is not a code that a decoder finds")
    else:
        expect(vector["more"] is True, "more is not true")


def check_stream(vectors, stream):
    expect(set(stream) == {"name", "of"} and len(stream["of"]) > 1, "wants name, and of: two vectors or more")
    for name in stream["of"]:
        expect(name in vectors, f"no vector is named {name}")
    ends = [name for name in stream["of"] if "frame" not in vectors[name]]
    expect(len(ends) <= 1, "more than one end")


def check_pool(_, pool):
    expect(set(pool) == {"name", "limit", "items", "pool"}, "wants name, limit, items and pool")
    expect(len(pool["items"]) in (0, number("limit", pool["limit"])), "the limit is not the number of items")
    digest = 0xCBF29CE484222325
    for byte in struct.pack(">H", pool["limit"]) + "".join(item + "\n" for item in pool["items"]).encode():
        digest = (digest ^ byte) * 0x100000001B3 % 2**64
    expect(number("pool", pool["pool"]) == (digest or 1), "FNV-1a gives another digest")


def check_file(path):
    """Yields (name, what is wrong or None) for every vector and stream of the file."""
    with open(path, encoding="utf-8") as file:
        content = json.load(file)
    expect(content["format"] == 1 and content["direction"] in DIRECTIONS, "another format or direction")
    table = DIRECTIONS[content["direction"]]
    vectors = {vector["name"]: vector for vector in content["vectors"]}
    expect(len(vectors) == len(content["vectors"]), "two vectors of one name")
    missing[content["direction"]] -= {vector["frame"]["op"] for vector in vectors.values() if "frame" in vector}
    for name, item, check, context in (
        *((n, v, check_vector, table) for n, v in vectors.items()),
        *((s["name"], s, check_stream, vectors) for s in content["streams"]),
        *((p["name"], p, check_pool, None) for p in content.get("pools", ())),
    ):
        try:
            check(context, item)
            yield name, None
        except (Wrong, KeyError, ValueError, struct.error) as problem:
            yield name, problem


def run(check_file):
    """Checks the files of the command line and prints what came of it. Returns the exit status."""
    report = junit.Report("golden")
    for path in sys.argv[1:]:
        try:
            results = list(check_file(path))
        except (Wrong, KeyError, ValueError) as problem:
            results = [("the file", problem)]
        for name, problem in results:
            report.add(f"{path}: {name}", [] if problem is None else [str(problem)])
    return report.close()


if __name__ == "__main__":
    status = run(check_file)
    for way, ops in missing.items():
        if ops:
            sys.exit(f"{way}: no vector has {', '.join(sorted(ops))}")
    sys.exit(status)

"""Tests the frame codec against the golden vectors in tests/unit/golden."""

import json
import unittest

from loquet import _wire as wire
from loquet._pool_arguments import limit_and_pool
from doc_examples import ROOT

ORDER = ("failed reason number code level ready mode kind id instance revision wait wait_ms lease lease_ms index holders limit waiters "
         "held token owner is_held left slot nonce attempt pool count has_list reservations").split()


def files(kind):
    parts = ("", "_probe", "_shared", "_level_3", "_watch", "_claims", "_lists", "_pools")
    return [json.loads((ROOT / f"tests/unit/golden/{kind}{part}.json").read_bytes()) for part in parts]


def response_of(frame):
    numbers = [ord(value) if name == "failed" else int(value, 16) if isinstance(value, str) else value
               for name in ORDER if (value := frame.get(name)) is not None]
    if "claim" in frame:
        numbers.insert(4 if frame["op"] in "QJ" else 1, bytes.fromhex(frame["claim"]))
    name = frame["text"] if frame["op"] == "M" else frame.get("name", frame.get("list"))
    value = bytes.fromhex(frame["value"]) if "value" in frame else frame["reservation"].encode() if "reservation" in frame else None
    numbers += [len(part) for part in (name and name.encode(), value) if part is not None]
    slots, items = tuple(frame.get("slots", ())), tuple(frame.get("items", ()))
    if "slots" in frame:
        numbers.append(2 * len(slots) + sum(1 + len(item.encode()) for item in items))
    key = frame.get("key", frame.get("text", "")).encode()
    return wire.Response(frame["op"], tuple(numbers), key, name or "", value or b"", slots, items)


class Golden(unittest.TestCase):
    def test_requests(self):
        vectors = [each for file in files("requests") for each in file["vectors"] if "frame" in each]
        self.assertEqual({each["frame"]["op"] for each in vectors}, set("ARKCPISLWXVOUQZHJY"))
        for vector in vectors:
            op, numbers, key, items, value, _, _ = response_of(vector["frame"])
            self.assertEqual(wire.encode(op, items.encode() + value + key, *numbers).hex(), vector["hex"], vector["name"])

    def test_digests(self):
        pools = files("requests")[-1]["pools"]
        self.assertTrue(pools)
        for each in pools:
            limit, pool = limit_and_pool(None, each["items"] or each["limit"])
            self.assertEqual((limit, pool.digest), (each["limit"], int(each["pool"], 16)), each["name"])

    def test_parts_that_are_too_long_or_incomplete(self):
        for op, last in (("J", "0082"), ("J", "0001006b0a"), ("M", "0401"), ("Y", "4081"), ("Y", "000200006b0a"),
                         ("Y", "0004000002616b0a"), ("Y", "0004000001ff6b0a")):
            data = op.encode() + bytes(wire.RESPONSES[op].size - 2) + bytes.fromhex(last)
            self.assertRaises(wire.ProtocolError, wire.decode, data, 0)

    def decode(self, vectors):
        data, at = bytes.fromhex("".join(each["hex"] for each in vectors)), 0
        for vector in vectors:
            if "error" in vector:
                return self.assertRaises(wire.ProtocolError, wire.decode, data, at)
            if "more" in vector:
                return self.assertIsNone(wire.decode(data, at))
            end = at + len(vector["hex"]) // 2
            self.assertFalse(any(wire.decode(data[:cut], at) for cut in range(at, end)))
            self.assertEqual(wire.decode(data, at), (response_of(vector["frame"]), end))
            at = end

    def test_responses_whole_truncated_and_streamed(self):
        for file in files("answers"):
            vectors = {each["name"]: each for each in file["vectors"]}
            for names in [[name] for name in vectors] + [stream["of"] for stream in file["streams"]]:
                with self.subTest(names):
                    self.decode([vectors[name] for name in names])

"""Workloads that aim at a race must hit it at any latency. These tests use a fake driver and no server."""

import random
import unittest
from types import SimpleNamespace
from unittest import mock

from tests.support.judge.driver import Driver
from tests.support.judge.workloads import Brink
from tests.support.lqseed import SEED


def renewal_margins(latency_s, count):
    """Returns how long before the expiry each of a Brink client's renewals arrives. A negative margin is too late."""
    driver = Driver({1: ("127.0.0.1", 0)}, None, SEED)
    driver.selector.close()
    driver.after = mock.Mock()
    client = Brink(driver, "brink")
    client.wire = mock.Mock(is_open=True, is_shut=False)
    jitter = random.Random(SEED)
    margins = []
    for token in range(1, count + 1):
        client.answered(SimpleNamespace(op="A", key=b"k", owner=token, token=token))
        delay_s, renew = driver.after.call_args.args
        renew()
        margins.append(1 - delay_s - latency_s * jitter.uniform(0.9, 1.1))
        client.answered(SimpleNamespace(op="K" if margins[-1] > 0 else "N", key=b"k", owner=None, token=token))
    return margins


class BrinkTest(unittest.TestCase):
    def test_renewals_arrive_just_before_the_expiry_at_any_latency(self):
        for latency_s in (0.001, 0.05, 0.2):
            with self.subTest(latency_s=latency_s):
                margins = renewal_margins(latency_s, 1000)
                self.assertGreater(sum(0 < margin < 0.01 for margin in margins), 100)

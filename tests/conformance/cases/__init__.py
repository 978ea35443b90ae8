"""Importing this package registers all cases in scene.CASES."""

from . import bad_responses, cancelling, failover, instances, leases, outages, real, renewals, requests, rules, tls  # noqa: F401

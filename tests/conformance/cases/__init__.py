"""Importing this registers all cases in scene.CASES."""

from . import cancelling, duties, failover, instances, leases, lies, outages, real, renewals, requests, tls  # noqa: F401

"""Importing this registers all cases in scene.CASES."""

from . import cancelling, duties, failover, leases, lies, real, requests, tls  # noqa: F401

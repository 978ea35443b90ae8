"""Importing this package registers all cases in case_fixture.CASES."""

from . import bad_responses, cancelling, failover, leases, outages, real_server, renewals, requests, rules, tls, two_clusters  # noqa: F401

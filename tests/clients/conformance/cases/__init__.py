"""Importing this package registers all cases in case_fixture.CASES."""

from . import bad_responses, cancelling, failover, leases, outages, quotas, real_server, renewals, requests, rules, tls  # noqa: F401
from . import balancers, blocked_loop, idleness, many_waits, racing, single_servers, stalls, tls_defaults, two_clusters  # noqa: F401
from . import campaigns, early_notice, key_sets, observers, real_elections, values  # noqa: F401
from . import claims, claims_abandon, claims_pings, real_claims  # noqa: F401
from . import levels, loquet_conf, many_locks, max_hold, min_hold, never_connected, releases, slow_commits  # noqa: F401
from . import links, links_failures, real_links  # noqa: F401
from . import pool_lists, pools, real_pools, token_checks  # noqa: F401
from . import real_scheduled, scheduled_ends, scheduled_steps, scheduled_turns, scheduled_warnings  # noqa: F401

"""The workloads that --mix can name."""

import workloads
from claim_workloads import Claimless, Fickle, HotClaimant, Loner, SharedWorker, Worker
from election_workloads import Candidate, Incumbent, Observer, Resident
from http_workloads import HttpCandidate, HttpHot, HttpLong, HttpObserver, HttpResident
from pool_workloads import Grower, Pooler, Resource

KINDS = workloads.KINDS | {
    kind.__name__.lower(): kind
    for kind in (Candidate, Incumbent, Observer, Resident, HttpCandidate, HttpHot, HttpLong, HttpObserver, HttpResident,
                 Claimless, Fickle, HotClaimant, Loner, SharedWorker, Worker, Pooler, Grower, Resource)
}

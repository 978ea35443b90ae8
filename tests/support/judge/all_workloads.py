"""The workloads that --mix can name."""

from tests.support.judge import workloads
from tests.support.judge.claim_workloads import Claimless, Fickle, HotClaimant, Loner, SharedWorker, Worker
from tests.support.judge.election_workloads import Candidate, Incumbent, Observer, Resident
from tests.support.judge.http_workloads import HttpCandidate, HttpHot, HttpLong, HttpObserver, HttpResident
from tests.support.judge.pool_workloads import Grower, Pooler, Resource

KINDS = workloads.KINDS | {
    kind.__name__.lower(): kind
    for kind in (Candidate, Incumbent, Observer, Resident, HttpCandidate, HttpHot, HttpLong, HttpObserver, HttpResident,
                 Claimless, Fickle, HotClaimant, Loner, SharedWorker, Worker, Pooler, Grower, Resource)
}

"""The workloads that --mix can name."""

import workloads
from election_workloads import Candidate, Incumbent, Observer, Resident

KINDS = {**workloads.KINDS, **{kind.__name__.lower(): kind for kind in (Candidate, Incumbent, Observer, Resident)}}

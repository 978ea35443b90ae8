"""The parts of the "claim each acquisition" rule that hold in every case. The scripted servers of a case share one ledger."""

import collections

from tests.clients.conformance.driver_process import need


class ClaimLedger:
    """Attempts may be lost or overtake each other on their way, so their order is left to the cases that control it."""

    def __init__(self):
        self.requests = collections.defaultdict(list)  # claim -> its Q, J and Z requests

    def enter(self, request):
        earlier = self.requests[request.claim]
        attempts = [each for each in earlier if each.op != "Z"]
        need(all(each.key == request.key for each in earlier), f"a claim was used for two keys: {request}")
        need(all(each.number != request.number for each in attempts), f"the owner of an attempt was used again: {request}")
        if request.op != "Z":
            need(all(each.attempt != request.attempt for each in attempts), f"an attempt of a claim was sent twice: {request}")
            need(all(each.wait or each.attempt > request.attempt or request.list and not each.list for each in attempts),
                 f"a next attempt without a wait: {request}")
        earlier.append(request)

    def is_shown_in(self, text):
        return any(claim.hex() in text.lower().replace("-", "") or repr(claim) in text for claim in self.requests)

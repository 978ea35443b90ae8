"""The parts of the "claim each acquisition" rule that hold in every case. The scripted servers of a case share one ledger."""

import collections

from tests.clients.conformance.driver_process import need


class ClaimLedger:
    """Attempts may be lost or overtake each other on their way, so their order is left to the cases that control it."""

    def __init__(self):
        self.requests = collections.defaultdict(list)  # claim -> its Q, J and Z requests
        self.linkable = set()  # the claims that may have had links, even if none has arrived

    def enter(self, request, may_link):
        earlier = self.requests[request.claim]
        attempts = [each for each in earlier if each.op != "Z"]
        if may_link:
            self.linkable.add(request.claim)
        keys = {each.key for each in [*earlier, request] if each.op != "Z" or request.claim not in self.linkable}
        need(len(keys) <= 1, f"a claim was used for two keys: {request}")
        need(all(each.number != request.number for each in attempts), f"the owner of an attempt was used again: {request}")
        if request.op != "Z":
            need(all(each.attempt != request.attempt for each in attempts), f"an attempt of a claim was sent twice: {request}")
            need(all(each.wait or each.attempt > request.attempt or request.list and not each.list for each in attempts),
                 f"a next attempt without a wait: {request}")
        earlier.append(request)

    def is_shown_in(self, text):
        return any(claim.hex() in text.lower().replace("-", "") or repr(claim) in text for claim in self.requests)

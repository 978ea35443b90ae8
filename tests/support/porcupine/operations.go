package main

// Translates the requests of one key into operations of the model.

import (
	"slices"
	"sort"

	"github.com/anishathalye/porcupine"
)

type translation struct {
	operations []porcupine.Operation
	refusals   []*request
	claims     map[string][]*request // attempts and abandons, in the order sent
	numbers    map[*request]int      // the model's number for a claim, by its first request
	touches    map[uint64][]*request // renewals and releases that may have had an effect, by token
	ranks      map[uint64]int        // by token
	ranked     map[uint64]bool
	heldAt     map[uint64]int64 // by token: when the last check was sent that found it held
	poolSize   int              // the largest
}

func operationsOf(requests []*request) []porcupine.Operation {
	t := index(requests)
	for _, r := range requests {
		switch {
		case r.op == "A":
			t.addAcquire(r)
		case r.op == "Z" && r.outcome == "Z":
			t.add(settle(t.attemptOf(r)), r.sent, r.answered)
		case r.op == "H":
			t.addCheck(r)
		case r.op != "Z":
			t.addTouch(r)
		}
	}
	// With several holders, a waiter is reason enough for T, and the model has no queue.
	if !slices.ContainsFunc(requests, func(r *request) bool { return r.limit > 1 }) {
		t.addRefusals()
	}
	return t.operations
}

func index(requests []*request) *translation {
	t := &translation{
		claims: map[string][]*request{}, numbers: map[*request]int{}, touches: map[uint64][]*request{},
		ranks: map[uint64]int{}, ranked: map[uint64]bool{}, heldAt: map[uint64]int64{},
	}
	var tokens []uint64
	for _, r := range requests {
		if r.hasPool {
			t.poolSize = max(t.poolSize, r.limit)
		}
		if r.claim != "" {
			t.claims[r.claim] = append(t.claims[r.claim], r)
		}
		if r.op == "A" && r.outcome == "A" {
			tokens = append(tokens, r.token)
		} else if (r.op == "K" || r.op == "R") && r.outcome != "F" {
			t.touches[r.token] = append(t.touches[r.token], r)
		} else if r.op == "H" && r.isHeld {
			t.heldAt[r.token] = r.sent
		}
	}
	slices.Sort(tokens)
	for rank, token := range slices.Compact(tokens) {
		t.ranks[token] = rank
	}
	return t
}

func (t *translation) add(s step, call, response int64) {
	t.operations = append(t.operations, porcupine.Operation{Input: input{s, call, response}, Call: call, Return: response})
}

// attemptOf treats a request without a claim as the only attempt of a claim of its own.
func (t *translation) attemptOf(r *request) attempt {
	first := r
	if r.claim != "" {
		first = t.claims[r.claim][0]
	}
	if t.numbers[first] == 0 {
		t.numbers[first] = len(t.numbers) + 1
	}
	return attempt{t.numbers[first], r.attempt}
}

func (t *translation) addAcquire(r *request) {
	isHalfClosed := r.conn.shut <= r.answered
	// A campaign and a library's canceled call do not report their unknown attempts, so they may leave a lost grant.
	isCanceledCall := r.conn.isLibrary && r.isCanceled && r.outcome != "A"
	if r.isCampaign || isCanceledCall || (r.outcome == "" && r.claim == "") {
		t.add(submit{}, r.sent, r.sent)
	}
	switch {
	case r.outcome == "A":
		t.addGrant(r)
	case r.outcome == "" && r.claim != "":
		t.add(submit(t.attemptOf(r)), r.sent, r.sent)
	case r.outcome == "T" && isHalfClosed: // The server may have granted the key and released it again.
		// The negative number keeps this from ending the claim's earlier attempts.
		t.add(submit{-t.attemptOf(r).claim, r.attempt}, r.sent, r.sent)
		t.add(settle{-t.attemptOf(r).claim, r.attempt}, r.answered, r.answered)
	case r.outcome == "T" && !r.isCanceled: // Only these certainly reached the log: the others may have found no leader.
		if r.wait == 0 {
			t.refusals = append(t.refusals, r)
		}
		if r.attempt > 1 {
			t.add(settle(t.attemptOf(r)), r.sent, r.answered)
		}
	}
}

func (t *translation) addGrant(r *request) {
	g := &grant{token: r.token, rank: t.ranks[r.token], limit: r.limit, slots: r.slots, lease: r.lease, mayEndFrom: never}
	g.heldAt = t.heldAt[r.token]
	if r.hasPool { // A pool's size bounds only the slots of its own holders.
		g.limit = t.poolSize
	}
	if t.ranked[r.token] {
		g.rank = -1
	}
	t.ranked[r.token] = true
	// A library's waiting call may have made earlier attempts, which its history does not show.
	if len(t.claims[r.claim]) > 1 || (r.conn.isLibrary && r.wait > 0) {
		g.attempt = t.attemptOf(r)
		t.add(submit(g.attempt), r.sent, r.sent)
	}
	isRenewed := false
	for _, touch := range t.touches[r.token] {
		g.isReleased = g.isReleased || touch.outcome == "R"
		isRenewed = isRenewed || touch.outcome == "K"
		if touch.op == "R" && touch.outcome == "" {
			g.mayEndFrom = min(g.mayEndFrom, touch.sent)
		} else if touch.op == "K" && touch.outcome != "K" { // A renewal that ends in N may have been in effect for a while.
			g.unknownRenewals = append(g.unknownRenewals, renewal{touch.sent, t.leaseOf(touch, r)})
		}
	}
	for _, other := range t.claims[r.claim] {
		if other != r && other.attempt >= r.attempt && !isRenewed {
			g.mayEndFrom = min(g.mayEndFrom, other.sent)
		}
	}
	t.add(g, r.sent, r.answered)
	for _, touch := range t.touches[r.token] {
		if touch.outcome == "K" {
			t.add(renew{r.token, t.leaseOf(touch, r)}, touch.sent, touch.answered)
		}
	}
}

// leaseOf returns a renewal's lease. For one that reuses the current lease, that is the shortest that the token has had.
func (t *translation) leaseOf(touch, acquire *request) int64 {
	if touch.lease > 0 {
		return touch.lease
	}
	lease := acquire.lease
	for _, other := range t.touches[touch.token] {
		if other.op == "K" && other.lease > 0 {
			lease = min(lease, other.lease)
		}
	}
	return lease
}

// addTouch adds what addGrant has not: releases, N, and whatever succeeded without a grant.
func (t *translation) addTouch(r *request) {
	_, isGranted := t.ranks[r.token]
	switch {
	case !isGranted && (r.outcome == "K" || r.outcome == "R"):
		t.add(guess(r.token), r.sent, r.answered)
	case isGranted && r.outcome == "R":
		t.add(release(r.token), r.sent, r.answered)
	case isGranted && r.outcome == "N":
		t.add(miss(r.token), r.sent, r.answered)
	}
}

func (t *translation) addCheck(r *request) {
	_, isGranted := t.ranks[r.token]
	switch {
	case r.isHeld && isGranted:
		t.add(held(r.token), r.sent, r.answered)
	case r.isHeld:
		t.add(guess(r.token), r.sent, r.answered)
	case r.outcome == "H" && isGranted:
		t.add(miss(r.token), r.sent, r.answered)
	}
}

// addRefusals omits each T whose interval contains that of another, since it can happen at the same moment. The search
// would otherwise try every subset of a pipelined batch.
func (t *translation) addRefusals() {
	sort.Slice(t.refusals, func(i, j int) bool {
		a, b := t.refusals[i], t.refusals[j]
		return a.sent > b.sent || (a.sent == b.sent && a.answered < b.answered)
	})
	earliest := int64(never)
	for _, r := range t.refusals {
		if r.answered < earliest {
			earliest = r.answered
			t.add(refuse{}, r.sent, r.answered)
		}
	}
}

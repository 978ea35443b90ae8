"""Prints the leader's address whenever it changes."""

import loquet

with loquet.Client().election("scheduler").observe() as states:
    for state in states:
        print(f"the leader is at {state.leader.text!r}" if state.leader else "no leader", flush=True)

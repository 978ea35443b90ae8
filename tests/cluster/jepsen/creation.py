"""The first phase of a run: operators create the cluster with `loquet cluster init`, while faults interrupt the command and the nodes.

Afterward the operator does what the messages say: runs the command again, and replaces a member that was locked out. All
nodes, and every command that reported success, must then name the same cluster.
"""

import contextlib
import errno
import json
import subprocess
import time

from tests.cluster.jepsen.clients import Trouble
from tests.cluster.jepsen.growth import command_line, crash
from tests.support.lqprocess import run
from tests.support.lqwait import poll

ROUNDS = 3
ROUND_S = 1.0  # how long a round waits for the node at which its fault is aimed


def state_of(place):
    """Returns the node's state of creation, or None if it has created the cluster."""
    return (place.see("status")["creation"] or {}).get("state")


# Each fault is a generator. It yields when the commands may start, is resumed once a chosen node has its ID, and then heals.


def crashes(strike, victims):
    yield
    crash(strike, victims)
    for place in victims:
        place.start()


def freeze(strike, victims):
    yield
    for place in victims:
        place.freeze()
    time.sleep(strike.draw((0, 0.6)))
    for place in victims:
        place.thaw()


def partition(strike, victims):
    """The victims stop hearing some peers. The command still reaches all nodes."""
    yield
    pairs = [("n%d" % a.number, "n%d" % b.number) for a in strike.world.voters() for b in victims
             if a is not b and strike.random.random() < 0.7]
    for pair in pairs:
        strike.world.net.cut(*pair)
    time.sleep(strike.draw((0, 0.6)))
    for pair in pairs:
        strike.world.net.join(*pair)


def disk_error(strike, victims):
    """One step of storing the ID fails, and the power may fail before anyone repeats it."""
    operation, error = strike.random.choice((("write", errno.ENOSPC), ("sync", errno.EIO), ("rename", errno.EIO)))
    victim = victims[0]
    victim.layer.fail(operation, error, strike.random.choice(("creation*", "identity*")), times=1)
    yield
    victim.layer.heal()
    if strike.random.random() < 0.5:
        crash(strike, [victim])
        victim.start()


def slow_disk(strike, victims):
    for place in victims:
        place.layer.stall("sync", ms=strike.random.choice((20, 100)))
    yield
    time.sleep(strike.draw((0, 0.4)))
    crash(strike, strike.random.sample(strike.world.voters(), 1))
    for place in strike.world.voters():
        place.layer.heal()
        if not place.running():
            place.start()


def interrupt(strike):
    """Plays one round. Returns the IDs that its commands reported as created."""
    world, places = strike.world, strike.world.voters()
    faults = [crashes, crashes, freeze] + [partition] * (world.net is not None) + [disk_error, slow_disk] * world.has_layer
    kind, trigger = strike.random.choice(faults), strike.random.choice([*places, places[-1]])
    fault = kind(strike, strike.random.sample(places, strike.random.randint(1, len(places))))
    trigger.note("creation: %s, once this node is initialized" % kind.__name__)
    next(fault)
    with contextlib.ExitStack() as stack:
        commands = []
        for _ in range(strike.random.randint(1, 2)):
            commands.append(stack.enter_context(subprocess.Popen(command_line(places, "cluster", "init", "--json"), text=True,
                                                                 stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)))
            stack.callback(commands[-1].kill)
        trigger.wait_for_log(lambda pairs: pairs.get("msg", "").startswith("initialized as a member"), ROUND_S)
        time.sleep(strike.draw((0, 0), (0, 0.01), (0, 0.4)))
        next(fault, None)
        return {json.loads(command.stdout.read())["cluster_id"] for command in commands if command.poll() == 0}


def replace_locked_out(strike):
    """A member that was still empty when a node restarted cannot prove that it has not lost its disk."""
    places = strike.world.voters()
    if not poll(lambda: all(state_of(place) in (None, "forbidden") for place in places), 30, 0.02):
        raise Trouble("the cluster does not form: %s" % [place.see("status")["not_ready"] for place in places])
    for place in places:
        if state_of(place) == "forbidden":
            run(*command_line(places, "member", "replace", place.id))
            place.id = next(strike.world.ids)


def create(strike):
    places, created = strike.world.voters(), set()

    def awaits_init():
        return "awaits_init" in map(state_of, places)

    for place in places:
        place.start()
    for _ in range(ROUNDS):
        if awaits_init():
            created |= interrupt(strike)
    if awaits_init():
        created.add(json.loads(run(*command_line(places, "cluster", "init", "--json", "--no-wait")))["cluster_id"])
    replace_locked_out(strike)
    for place in places:
        status = place.wait_ready().see("status")
        created |= {status["cluster_id"], status["instance_id"]}
    if len(created) != 1:
        raise Trouble("more than one cluster was created: %s" % sorted(created))

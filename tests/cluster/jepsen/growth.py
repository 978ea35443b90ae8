"""The first phase of a run with --durable and several nodes: the server grows into a cluster, while crashes interrupt each command."""

import subprocess
import time

from tests.cluster.jepsen.nemeses import cut_power, kill_at_once, restart
from tests.support import lqprograms
from tests.support.lqprocess import run
from tests.support.lqwait import poll


def crash(strike, places):
    if places[0].layer is not None and strike.random.random() < 0.7:
        cut_power(strike, places)
    else:
        kill_at_once(places)


def command_line(places, *words):
    return ["env", "LOQUET_ENDPOINTS=" + ",".join("%s:%d" % place.client for place in places),
            "LOQUET_ADMIN=" + ",".join("%s:%d" % place.admin for place in places),
            lqprograms.find("LOQUET"), "--config=/dev/null", *map(str, words), *([] if "--no-wait" in words else ["--wait=60"])]


def run_interrupted(strike, n_crashes, *words):
    """Repeats a command, and crashes some nodes just after each attempt has changed the members. The last attempt must succeed."""
    places = strike.world.voters()
    command = command_line(places, *words)
    for _ in range(n_crashes):
        before = places[0].see("status")["members"]
        victims = strike.random.sample(places, strike.random.randint(1, len(places)))
        with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as attempt:
            poll(lambda: attempt.poll() is not None or places[0].see("status")["members"] != before, 60, 0.001)
            attempt.kill()
        time.sleep(strike.draw((0, 0), (0, 0.02)))
        crash(strike, victims)
        for place in victims:
            place.start()
        strike.wait_ready(places[:1])
    run(*command)


def make_nodes(strike):
    places = strike.world.voters()
    first = places[0]
    crash(strike, [first])
    for place in places:
        place.configure(place.founding(places), *strike.world.options)
    for place in places[1:]:
        place.start()
    restart(strike, [first])


def join(strike):
    places = strike.world.voters()
    run_interrupted(strike, 1, "member", "update", "1", places[0].peer_text)
    run_interrupted(strike, 2 * len(places[1:]), "cluster", "join")  # each node is added, and then promoted
    strike.wait_ready(places)

"""One run: a real cluster, many clients, faults at random, and a verdict on everything that the clients were told.

    tests/cluster/jepsen/run.sh [--nemesis NAME[,NAME...]] [--time S] [--seed N] [--nodes N] [options]

run.sh builds what is needed and calls this. Nemeses are the names that --list prints; `mix` are all that work
here, 'kill-*' is a pattern. Several are drawn from at random, up to --at-once at a time. The folder of the run has the logs,
the histories, verdict.txt, timeline.svg, and command.txt, which repeats it. Exit status 0: good; 1: a rule was broken, or
Porcupine found the history not linearizable; 2: the run itself or Porcupine's search failed, so there is no verdict.

As root, or where unprivileged user namespaces are allowed, everything is in namespaces that end with the run: one per node,
one for the clients. Elsewhere, or with --loopback, nodes are processes on loopback and the network is left alone.

Binary and HTTP clients contend for the same keys, and HTTP is recorded as the equivalent frames. A run detects only what
its clients observed. All nodes share one kernel and one disk, so power failures are simulated. Start reading a failure with
timeline.svg. nemeses.py explains how to add a fault, creation.py how a run begins, and elections.py what it must exercise to pass.
"""

import argparse
import fnmatch
import json
import os
import random
import shlex
import signal
import subprocess
import sys
import tempfile
import threading
import time
import traceback

from tests.cluster.jepsen import clocks, creation, elections, growth, net as network, timeline
from tests.cluster.jepsen.clients import KEY_PREFIX, Clients, Trouble
from tests.cluster.jepsen.nemeses import NEMESES
from tests.cluster.jepsen.schedule import Schedule, Strike
from tests.cluster.jepsen.world import READY_S, World
from tests.support import lqnamespaces, lqseed, lqtls
from tests.support.judge import all_workloads, case as judge_case, history, judge, porcupine, reserver

HERE = os.path.dirname(os.path.abspath(__file__))
MIX = ("hot=12,churn=12,poll=4,long=4,dying=2,burst=4,cancel=4,stranger=4,brink=3,crowd=2,stall=1,cut=4,sleeper=2,reader=8,slots=6,"
       "candidate=6,incumbent=2,observer=3,resident=%(nodes)d,"
       "worker=6,sharedworker=3,fickle=4,hotclaimant=3,pooler=6,grower=6,resource=%(nodes)d,"
       "httphot=4,httplong=2,httpcandidate=4,httpobserver=3,httpresident=%(nodes)d")
# In half of the runs the log is short, so that they see many segments and snapshots; in the others a node that was away
# goes through all of the log.
SHORT_LOG = ("--segment-bytes=1M", "--snapshot-entries=2000", "--trailing-entries=1000")
BUILDS = os.environ.get("LQ_BUILD", "build")
GRACE_MS = 3000  # what a fault may still cost a client when it is over
LATE_MS = 5000  # this is not about slow disks
CALM_S = 6.0  # after the last fault everybody has an answer within
STATE_S = 0.25


def between(least, most, kind=int):
    def read(text):
        number = kind(text)
        if not least <= number <= most:
            raise argparse.ArgumentTypeError("not from %s to %s" % (least, most))
        return number

    return read


def mix_of(text):
    for part in text.split(","):
        name, _, count = part.partition("=")
        if name not in all_workloads.KINDS or not count.isdigit():
            raise argparse.ArgumentTypeError("'%s' is not NAME=COUNT with one of %s" % (part, ", ".join(all_workloads.KINDS)))
    return text


def names_of(text):
    for pattern in text.split(","):
        if pattern not in ("mix", "none") and not fnmatch.filter(NEMESES, pattern):
            raise argparse.ArgumentTypeError("no nemesis is called '%s': see --list" % pattern)
    return text


def refuse(text):
    """A run that can't begin has no verdict: 2, not the 1 of sys.exit(text), which would say that a rule was broken."""
    print(text, file=sys.stderr)
    sys.exit(2)


def parse_options(arguments=None):
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--nemesis", type=names_of, default="mix", metavar="NAMES", help="see --list; none: nothing is hurt (mix)")
    parser.add_argument("--time", type=between(1, 86400, float), default=60, metavar="S", help="of faults; start and end come on top (60)")
    parser.add_argument("--seed", type=int, default=None, help="default: see tests/support/seed.sh")
    parser.add_argument("--nodes", type=between(1, 9), default=3, help="1 to 9 (3)")
    parser.add_argument("--durable", action="store_true", help="begin with one durable server, which first grows to --nodes")
    parser.add_argument("--at-once", type=between(1, 20), default=2, metavar="N", help="so many nemeses at the same time (2)")
    parser.add_argument("--rate", type=between(1, 100000), default=500, help="requests a second of the raw clients (500)")
    parser.add_argument("--threads", type=between(0, 1000), default=8, help="threads with libloquet, beside the raw clients (8)")
    parser.add_argument("--mix", type=mix_of, help="workloads of the raw clients (tests/support/judge/all_workloads.py)")
    parser.add_argument("--with", default="release", dest="preset", metavar="PRESET",
                        help="the build that is tested: release, dev (sanitizers) or planted (clocks of different rates)")
    parser.add_argument("--build", metavar="FOLDER", help="the same, wherever it is")
    parser.add_argument("--plant", type=int, default=0, metavar="N", help="a mutant of tests/mutants/sim; --with planted")
    parser.add_argument("--out", default=os.path.join(BUILDS, "jepsen"), metavar="FOLDER",
                        help="where the folder of the run is made")
    parser.add_argument("--loopback", action="store_true", help="without namespaces")
    parser.add_argument("--quiet", action="store_true", help="only the verdict")
    parser.add_argument("--list", action="store_true", help="the nemeses, and what each needs")
    parser.add_argument("--check", action="store_true", help="only look whether the options are right")
    options = parser.parse_args(arguments)
    options.mix = options.mix or MIX % vars(options)
    return options


# ---- What works here.


def lacking(build, is_loopback):
    """{kind of nemesis: why it does not work here}."""
    lacks = {}
    if is_loopback:
        lacks.update(dict.fromkeys(("net", "squeeze", "wire"), "no namespaces"))
    else:
        missing = network.Net.lacks()
        for kind, word in (("net", "nftables"), ("squeeze", "tbf"), ("wire", "tap")):
            if word in missing:
                lacks[kind] = "no %s" % word
    if build is not None and not os.path.exists(build.layer):
        lacks["disk"] = lacks["wall"] = "no %s (the fault layer is left out of builds with sanitizers)" % build.layer
    elif clocks.library() is None:
        lacks["wall"] = "no libfaketime"
    return lacks


class Build:
    def __init__(self, folder):
        self.folder = os.path.abspath(folder)
        self.server = os.path.join(self.folder, "server", "loquetd")
        self.layer = os.path.join(self.folder, "tests", "support", "faults", "liblqfaults.so")
        self.users = os.path.join(self.folder, "tests", "clients", "c", "lq_users")
        for program in (self.server, self.users, *([] if porcupine.IS_OFF else [porcupine.PROGRAM])):
            if not os.access(program, os.X_OK):
                refuse("%s is not there; tests/cluster/jepsen/run.sh builds it" % program)
        text = subprocess.run([self.server, "--version"], capture_output=True, text=True, check=True).stdout
        self.is_for_tests = "test build" in text


def choose(patterns, lacks):
    """The nemeses that were asked for, without those that do not work here."""
    chosen = []
    for pattern in patterns.split(","):
        fits = [n for n in NEMESES.values() if pattern == "mix" or fnmatch.fnmatch(n.name, pattern)]
        works = [n for n in fits if n.kind not in lacks]
        if pattern == "none":
            continue
        if not works:
            refuse("%s does not work here: %s" % (pattern, lacks[fits[0].kind]))
        chosen += [n for n in works if n not in chosen]
    return chosen


# ---- One run.


class Run:
    def __init__(self, options, build, is_loopback):
        self.options, self.build = options, build
        self.lacks = lacking(build, is_loopback)
        self.nemeses = choose(options.nemesis, self.lacks)
        self.mix = {name: int(count) for name, _, count in (part.partition("=") for part in options.mix.split(","))}
        self.forces_snapshot = bool(self.nemeses) and not options.durable and 3 <= options.nodes <= self.mix.get("resident", 0)
        self.random = random.Random("world:%d" % options.seed)
        # Runs of several builds may start in the same second with the same seed.
        prefix = "%s-%d-" % (time.strftime("%m%d-%H%M%S"), options.seed)
        try:
            os.makedirs(options.out, exist_ok=True)
            self.folder = tempfile.mkdtemp(prefix=prefix, dir=os.path.abspath(options.out))
        except OSError as trouble:
            refuse("can't make the folder of the run: %s" % trouble)
        self.events = open(os.path.join(self.folder, "history-faults.jsonl"), "w", encoding="ascii")  # noqa: SIM115
        self.states = open(os.path.join(self.folder, "states.jsonl"), "w", encoding="ascii")  # noqa: SIM115
        self.lock = threading.Lock()
        self.state = {}  # place -> (role, term)
        self.is_over = threading.Event()
        self.troubles = []
        self.net = self.world = self.clients = self.schedule = self.reserver = None
        self.growing = None  # the fault that lasts until a durable server has grown
        self.is_loopback = is_loopback

    # Events

    def record(self, kind, **fields):
        if fields.get("nodes") and not fields.get("mild"):
            fields["nodes"] = [*fields["nodes"], 0]  # libloquet goes where it likes, so its clients are at node 0
        with self.lock:
            self.events.write(json.dumps({"t": time.monotonic_ns(), "e": kind, **fields}) + "\n")
            self.events.flush()

    def lead(self, node, term):
        if not self.is_over.is_set():
            self.record("lead", node=node, term=term)

    def installed(self, node):
        if not self.is_over.is_set():
            self.record("snapshot", node=node)

    def operated(self, kind, **fields):
        if not self.is_over.is_set():
            self.record(kind, **fields)

    def watch(self, place):
        """Notes who leads, follows, or does not answer; a thread for each place."""
        while not self.is_over.wait(STATE_S):
            status = place.ask("GET", "/v1/status", timeout=0.5)[1] if place.running() else "down"
            role, term = (status["role"], status["term"]) if isinstance(status, dict) else (status or "silent", None)
            if self.state.get(place.number, (None, None)) != (role, term):
                self.state[place.number] = role, term
                with self.lock:
                    state = {"t": time.monotonic_ns(), "node": place.number, "role": role, "term": term}
                    self.states.write(json.dumps(state) + "\n")
                    self.states.flush()

    # Phases

    def environment(self, number):
        """What is added to the environment of a node."""
        added = {}
        if "wall" not in self.lacks and any(n.kind == "wall" for n in self.nemeses):
            added.update(self.walls[number].environment())
        if self.build.is_for_tests:
            added.update(self.rates[number % len(self.rates)])
            if self.options.plant:
                added["LQ_PLANT"] = str(self.options.plant)
        return added

    def begin(self):
        os.environ["LOQUETD"] = self.build.server
        os.environ["LQ_FAULTS_LIB"] = self.build.layer
        n = self.options.nodes
        self.walls = {number: clocks.WallClock(self.folder, number) for number in range(1, n + 3)}
        self.rates = clocks.rates(self.random, n + 2)
        if not self.is_loopback:
            self.net = network.Net()
            self.net.add("clients", 200)
        has_layer = "disk" not in self.lacks
        log = SHORT_LOG if random.Random("log:%d" % self.options.seed).random() < 0.5 else ()
        self.world = World(self.folder, n, self.net, elections.FIRST_OPTIONS if self.forces_snapshot else log, has_layer, self.environment)
        self.world.options = list(log)
        self.world.on_lead, self.world.on_snapshot = self.lead, self.installed
        for place in self.world.places.values():
            place.wall = self.walls[place.number]
        self.schedule = Schedule(self.world, self.nemeses, self.options.seed, self.record, self.options.at_once)
        if self.options.durable:
            self.world.places[1].configure_durable(*log).start().wait_ready(READY_S)
            self.growing = self.schedule.faults.begin("growing", self.world.voters(), self.world.voters()) if n > 1 else None
        elif self.nemeses:
            creation.create(Strike(self.schedule, -1, None))
        else:
            self.world.start()
        for place in list(self.world.places.values()):
            threading.Thread(target=self.watch, args=(place,), daemon=True).start()
        places = {place.number: place.client for place in self.world.places.values()}
        prefix = self.net.prefix("clients") if self.net else ()
        self.clients = Clients(
            self.folder, places, self.options.seed, prefix, mix=self.options.mix, rate=self.options.rate,
            http={place.number: place.http for place in self.world.places.values()},
        )  # fmt: skip
        if not self.growing:
            self.start_users()
        self.clients.wait_flowing()

    def start_users(self):
        if self.options.threads:
            self.clients.start_users(self.build.users, self.options.threads, self.options.seed)

    def hurt(self):
        if self.growing:
            strike = Strike(self.schedule, 0, None)
            growth.make_nodes(strike)
            self.start_users()  # A single server would have refused their list of endpoints.
            self.clients.wait_flowing()
            growth.join(strike)
            self.schedule.faults.end(self.growing)
        if self.forces_snapshot:
            strike = Strike(self.schedule, 0, None)
            elections.ForcedSnapshot(self.world, strike, self.record, self.clients.processes[0].out, self.mix).run()
        if self.mix.get("grower"):
            self.reserver = reserver.Reserver(self.world.voters, self.operated, self.options.seed, KEY_PREFIX)
            self.reserver.start()
        self.schedule.start()
        end = time.monotonic() + self.options.time
        before = self.clients.recorded()
        while time.monotonic() < end and not self.is_over.wait(1.0):
            recorded = self.clients.recorded()
            self.tell(recorded - before, end - time.monotonic())
            before = recorded
            self.clients.check()
            accidents = self.world.accidents()
            if accidents:
                self.troubles += accidents
                break
        self.schedule.end()
        self.troubles += self.schedule.troubles

    def tell(self, recorded, left):
        if self.options.quiet:
            return
        leaders = ["%d (term %s)" % (number, term) for number, (role, term) in self.state.items() if role == "leader"]
        print("%6.0f s  %4.0f s left  leader %-14s %6d kB of history/s  %s" % (
            self.world.seconds(), max(0, left), ", ".join(leaders) or "-", recorded // 1000,
            ", ".join(self.schedule.faults.names())), flush=True)  # fmt: skip

    def calm(self):
        """All is well again, and must show it."""
        if self.net is not None:
            self.net.heal()
        for place in self.world.voters():
            if place.layer is not None:
                place.layer.heal()
            place.wait_ready(READY_S)
        time.sleep(GRACE_MS / 1000)
        if self.reserver is not None:
            self.reserver.finish()
        self.record("calm", within_s=CALM_S)
        self.clients.wait_flowing()
        time.sleep(1)
        self.clients.end()
        for place in self.world.voters():
            place.stop()

    def end(self):
        self.is_over.set()
        if self.reserver is not None:
            self.reserver.ending.set()
        if self.clients is not None:
            self.clients.kill()
        if self.world is not None:
            self.world.end()
        with self.lock:
            self.events.close()
            self.states.close()

    def judge(self):
        """The case, or None without a history."""
        files = [path for path in self.clients.files() if os.path.exists(path)] if self.clients else []
        events = history.load([*files, os.path.join(self.folder, "history-faults.jsonl")])
        return judge.judge(events, judge_case.Limits(busy=False, late_ms=LATE_MS, grace_ms=GRACE_MS))

    def go(self):
        """The exit status."""
        try:
            self.begin()
            self.hurt()
            if not self.troubles:
                self.calm()
        except (Trouble, AssertionError) as trouble:
            self.troubles.append(str(trouble))
        except Exception:
            self.troubles.append(traceback.format_exc())
        finally:
            self.end()
        return self.tell_verdict()

    def was_of_use(self, case, file):
        """Whether the verdict says anything: clients were answered, and something was done to the cluster."""
        if not case.checked["answers"]:
            print("TROUBLE: nobody was answered, so this says nothing", file=file)
        elif self.nemeses and self.schedule and not self.schedule.struck:
            print("TROUBLE: no nemesis struck, so this says nothing: give it more time", file=file)
        elif self.options.mix == MIX % vars(self.options) and (shortfalls := elections.shortfalls(case.history)):
            print("TROUBLE: " + "; ".join(shortfalls), file=file)
        else:
            return True
        return False

    def tell_verdict(self):
        """To the folder and to who started it. The exit status."""
        violations, is_judged, opinion = [], False, porcupine.NO_VERDICT
        path = os.path.join(self.folder, "verdict.txt")
        with open(path, "w", encoding="utf-8") as file:
            struck = sorted(self.schedule.struck.items()) if self.schedule else []
            print("nemeses: " + (", ".join("%s %d" % item for item in struck) or "none"), file=file)
            for trouble in self.troubles:
                print("\nTROUBLE: %s" % trouble, file=file)
            try:
                case = self.judge()
                print(elections.summary(case.history), file=file)
                judge.tell(case, file)
                if not porcupine.IS_OFF:
                    opinion, text = porcupine.check(case.history.events, max(porcupine.TIMEOUT_S, self.options.time))
                    print(text, file=file)
                violations, is_judged = case.violations, self.was_of_use(case, file)
            except history.BadHistory as trouble:
                print("no verdict: %s" % trouble, file=file)
        with open(path, encoding="utf-8") as file:
            print(file.read(), end="")
        timeline.draw_folder(self.folder, [(max(e["t"] for e in v.events if e), v.rule, v.text) for v in violations])
        print("%s" % self.folder)
        if violations or opinion == porcupine.VIOLATED:
            return 1
        return 0 if is_judged and (porcupine.IS_OFF or opinion == porcupine.LINEARIZABLE) and not self.troubles else 2


def list_nemeses(build, is_loopback):
    lacks = lacking(build, is_loopback)
    print("%-18s %-8s %s" % ("NEMESIS", "NEEDS", "WHY IT DOES NOT WORK HERE"))
    for nemesis in NEMESES.values():
        print("%-18s %-8s %s" % (nemesis.name, nemesis.kind, lacks.get(nemesis.kind, "")))


def main():
    options = parse_options()
    if options.check:
        return 0
    words = sys.argv[1:]
    if options.seed is None:
        options.seed = lqseed.SEED
        words += ["--seed", str(options.seed)]
    os.environ["LQ_SEED"] = str(options.seed)  # for wire.py
    if not options.loopback and not lqnamespaces.is_inside():
        lqnamespaces.enter(words, before_exec=lqtls.discard)
    is_loopback = not lqnamespaces.is_inside()
    folder = options.build or os.path.join(BUILDS, options.preset)
    if options.list:
        list_nemeses(Build(folder) if os.path.exists(folder) else None, is_loopback)
        return 0
    build = Build(folder)
    if options.plant and not build.is_for_tests:
        refuse("nothing can be planted in %s: use --with planted" % build.server)
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda *_: sys.exit(2))
    run = Run(options, build, is_loopback)
    command = "tests/cluster/jepsen/run.sh " + " ".join(shlex.quote(word) for word in words)
    with open(os.path.join(run.folder, "command.txt"), "w", encoding="utf-8") as file:
        print(command, file=file)
    print("seed %d: %s" % (options.seed, command), flush=True)
    for kind, why in run.lacks.items():
        if any(nemesis.kind == kind for nemesis in choose(options.nemesis, {})):
            print("skipped %s faults: %s" % (kind, why), flush=True)
    try:
        return run.go()
    except KeyboardInterrupt:  # it reached the nodes and the clients as well, so what they say now proves nothing
        print("\ninterrupted, so there is no verdict. What was recorded is in %s" % run.folder, file=sys.stderr)
        return 130


if __name__ == "__main__":
    sys.exit(main())

"""Takes the README's screenshot of the web UI, on a temporary three-node cluster on loopback.

Needs the packages of `deploy/install-deps.sh admin`. The binaries come from build/release unless LOQUETD and LOQUET
are set."""

import argparse
import contextlib
import json
import os
import subprocess
import sys
import tempfile
import time
import urllib.request
from pathlib import Path

from tests import ROOT
from tests.server.page.pagecase import start_browser

LOQUET = os.environ.get("LOQUET") or f"{os.environ.get('LQ_BUILD') or ROOT / 'build'}/release/client/cli/loquet"
SCREEN = {"width": 1280, "height": 752, "deviceScaleFactor": 1, "mobile": False}
MAX_BYTES = 120_000

# Key, options, holders and waiters. Every client has a name, because the default name includes the host name.
LOCKS: list[tuple[str, list[str], list[str], list[str]]] = [
    ("leader/scheduler", ["--lease=4m"], ["scheduler-1"], ["scheduler-2", "scheduler-3"]),
    ("gpus/trainer", ["--lease=10m", "--pool=0,1,2,3"], ["train-1", "train-2", "train-3"], ["train-4", "train-5", "train-6"]),
    ("catalog/index", ["--lease=5m", "--shared"], ["search-1", "search-2"], []),
    ("deploy/production", ["--lease=15m"], ["ci-runner-7"], []),
]
BUSY_KEYS = ["orders/1042", "billing/invoices", "orders/1042", "cache/prices", "orders/1042", "billing/invoices"]


def run(*command: str | Path) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout.strip()


def start_cluster(folder: str, cleanup: contextlib.ExitStack) -> str:
    """Starts the cluster, points `loquet` at it, and returns the URL of the leader's web UI."""
    script = ROOT / "deploy/cluster.sh"
    os.environ["LOQUET_CLUSTER_DIR"] = f"{folder}/cluster"
    cleanup.callback(run, script, "destroy")
    run(script, "start")
    variables = run("bash", "-c", 'eval "$("$0" env)" && env -0', script).split("\0")[:-1]
    os.environ.clear()
    os.environ.update(variable.partition("=")[::2] for variable in variables)
    return run(script, "page", run(script, "leader"))


def reserve_item(url: str) -> None:
    """Uses the admin API, because `loquet reserve` would put the user and the host name into the picture."""
    body = json.dumps({"pool": ["0", "1", "2", "3"], "item": "3", "by": "ops", "reason": "fan failed"}).encode()
    request = urllib.request.Request(f"{url}v1/lock/reserve?key=gpus/trainer", body, {"Content-Type": "application/json"})
    urllib.request.urlopen(request, timeout=30).close()


def start_clients(cleanup: contextlib.ExitStack) -> None:
    for key, options, holders, waiters in LOCKS:
        for name in holders:
            run(LOQUET, "acquire", f"--name={name}", *options, key)
        for name in waiters:
            waiter = cleanup.enter_context(subprocess.Popen([LOQUET, "acquire", f"--name={name}", "--wait=5m", *options, key]))
            cleanup.callback(waiter.kill)
        time.sleep(2)


def generate_traffic(seconds: float) -> None:
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        for key in BUSY_KEYS:
            run(LOQUET, "release", key, run(LOQUET, "acquire", "--lease=30", "--name=api-1", key))


def take_screenshot() -> bytes:
    with contextlib.ExitStack() as cleanup:
        folder = cleanup.enter_context(tempfile.TemporaryDirectory())
        url = start_cluster(folder, cleanup)
        run(LOQUET, "snapshot", "save", f"{folder}/backup")  # without a backup, the page shows a warning
        reserve_item(url)
        start_clients(cleanup)
        browser = start_browser(folder)
        cleanup.callback(browser.quit)
        browser.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", SCREEN)
        browser.execute_cdp_cmd("Emulation.setScrollbarsHidden", {"hidden": True})
        browser.get(url)
        generate_traffic(seconds=62)  # the charts cover one minute
        text = browser.find_element("tag name", "body").text
        if missing := [words for words in (*(key for key, *_ in LOCKS), "with item", "Item 3", "Latest backup") if words not in text]:
            sys.exit(f"readme_screenshot: the web UI does not show {', '.join(missing)}")
        png: bytes = browser.get_screenshot_as_png()
    return png


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("file", nargs="?", type=Path, default=ROOT / "docs/web-ui.png", help="default: docs/web-ui.png")
    file = parser.parse_args().file
    png = take_screenshot()
    if len(png) > MAX_BYTES:
        sys.exit(f"readme_screenshot: the image has {len(png)} bytes, but the limit is {MAX_BYTES}")
    file.write_bytes(png)


if __name__ == "__main__":
    try:
        main()
    except (OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"readme_screenshot: {error}")

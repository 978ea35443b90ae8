"""Takes the README's screenshot of the web UI's view of jobs, on a temporary three-node cluster on loopback.

Needs the packages of `deploy/install-deps.sh admin`. The binaries come from the newest build unless LOQUETD and LOQUET
are set."""

import argparse
import contextlib
import itertools
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from tests import ROOT
from tests.server.page.pagecase import start_browser
from tests.support import lqruns

SCREEN = {"width": 1180, "height": 582, "deviceScaleFactor": 1, "mobile": False}
MAX_BYTES = 120_000

HOUR_MS, DAY_MS = 3_600_000, 86_400_000
HOSTS = ("web-1", "web-2", "web-3")
SUCCEEDED, FAILED, LOST, MISSED, RUNNING = ".", "x", "l", "-", "r"
EXIT_CODES = {SUCCEEDED: 0, FAILED: 3, LOST: None}
# Key, period, a due time after midnight in UTC, and one character for each run, the latest last.
JOBS = [
    ("billing/invoices", DAY_MS, 2 * HOUR_MS, "...........x.......x"),
    ("crm/export", DAY_MS, HOUR_MS, "..................--"),
    ("db/backup", DAY_MS, 3 * HOUR_MS, "......-.........l..."),
    ("reports/weekly", 7 * DAY_MS, 6 * HOUR_MS, "............"),
    ("search/reindex", HOUR_MS, 0, "...................r"),
]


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


def record_runs(cleanup: contextlib.ExitStack) -> None:
    """Speaks the wire protocol, because `loquet run` cannot date a run in the past."""
    address, port = os.environ["LOQUET_ENDPOINTS"].partition(",")[0].split(":")
    hosts = itertools.cycle([cleanup.enter_context(lqruns.Host((address, int(port)), name)) for name in HOSTS])
    now_ms = int(1000 * time.time())
    for key, period_ms, offset_ms, results in JOBS:
        latest_ms = now_ms - (now_ms - offset_ms) % period_ms
        for number, (result, host) in enumerate(zip(results, hosts), 1):
            host.launched_ms = latest_ms - (len(results) - number) * period_ms
            host.next_ms = host.launched_ms + period_ms
            if result == RUNNING:
                host.begin(key)
            elif result != MISSED:
                host.run(key, EXIT_CODES[result])


def take_screenshot() -> bytes:
    with contextlib.ExitStack() as cleanup:
        folder = cleanup.enter_context(tempfile.TemporaryDirectory())
        url = start_cluster(folder, cleanup)
        # Without a backup, the page shows a warning.
        run(os.environ.get("LOQUET") or "loquet", "snapshot", "save", f"{folder}/backup")
        record_runs(cleanup)
        browser = start_browser(folder)
        cleanup.callback(browser.quit)
        browser.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", SCREEN)
        browser.execute_cdp_cmd("Emulation.setScrollbarsHidden", {"hidden": True})
        browser.execute_cdp_cmd("Emulation.setTimezoneOverride", {"timezoneId": "UTC"})
        browser.get(f"{url}#view=jobs")
        browser.implicitly_wait(30)
        browser.find_element("css selector", f"#job-list tr:nth-child({len(JOBS)}) .strip")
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

"""Runs the two clients in deploy/examples/http. Only their settings and their work are changed."""
import os
import re
import subprocess

from tests.support.lqmanual import ROOT

SHELL = (ROOT / "deploy/examples/http/lock.sh").read_text()
PHP = (ROOT / "deploy/examples/http/lock.php").read_text()
ADDRESS = "127.0.0.1:7314"
ENVIRONMENT = {"PATH": os.environ["PATH"]}
PHP_COMMAND = ["php", "-d", "error_reporting=-1", "-d", "display_errors=stderr", "-d", "log_errors=0"]


def change(text, pattern, new):
    """Replaces the pattern's only match, unless `new` is None."""
    text, count = re.subn(pattern, lambda match: match[0] if new is None else str(new), text)
    assert count == 1, f"{pattern} matches {count} times"
    return text


def run(example, nodes, work, wait=None, timeout=None):
    """Runs one job. `work` is a shell command, which gets the fencing token as $1."""
    text, nodes = example, ["%s:%d" % node for node in nodes]
    if example == SHELL:
        text = change(text, ADDRESS, " ".join(nodes))
        text = change(text, r"(?<=timeout=)\d+", timeout)
        text = change(text, r"\d+(?= && \[\[ \$lq_response)", wait)
        text = change(text, r'echo "working with token ', 'sh -c "$WORK" sh "')
        command, text = ["bash", "-euo", "pipefail", "-c", text], ""
    else:
        text = change(text, ADDRESS, "', 'http://".join(nodes))
        text = change(text, r"(?<=TIMEOUT = )\d+", timeout)
        text = change(text, r"\d+(?=, function)", wait)
        text = change(text, r'(?s)echo "working.*(?=\}\);)', """
            passthru('sh -c "$WORK" sh ' . $grant['token'], $status);
            if ($status) throw new Exception('the work failed');""")
        command = PHP_COMMAND
    return subprocess.run(command, input=text, env={**ENVIRONMENT, "WORK": work}, capture_output=True, text=True, timeout=100, check=False)

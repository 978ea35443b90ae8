"""Generates the Markdown reference for the metrics. It starts each kind of server on loopback, and reads its /metrics."""

import re
import tempfile
from collections.abc import Iterator
from pathlib import Path

from tests.support import lqadmin, lqcluster, lqpki, lqruns

SOURCE = "the HELP and TYPE lines of /metrics"
INTRODUCTION = """# Metrics reference

[Monitoring](../operate/monitoring.md#scrape-the-nodes) explains how to scrape these.

## Write your own queries

Scrape every node, and combine the nodes' values according to the kind of metric:

- **A counter that its description calls "cluster-wide"** counts the same events on every node, so take the median of the nodes' rates.
  The maximum would show false peaks when a node catches up.

  ```promql
  quantile by (cluster) (0.5, rate(loquet_grants_total[5m]))
  ```

- **For a gauge**, such as the number of keys in use, take the maximum.

  ```promql
  max by (cluster) (loquet_locks)
  ```

- **A counter of requests** covers only the node's own clients, so add the nodes up.

  ```promql
  sum by (cluster) (rate(loquet_requests_total[5m]))
  ```

To see whether jobs lose their locks, watch `loquet_lost_locks_total` rather than `loquet_expiries_total`, because many expiries are
intended. A lock counts as lost when its holder tries to renew or release it after it has expired, so the metric misses a holder that
has died."""
# The values of these labels depend on the deployment, or are listed elsewhere.
OPEN_LABELS = {"version", "cluster_id", "node", "instance_id", "peer", "which", "status", "code", "key"}


def scrapes() -> Iterator[tuple[str, str, str]]:
    """Yields the heading, introduction and /metrics of each kind of server. Each kind adds metrics to those before it."""
    http = "--http=127.0.0.1:0"
    with lqadmin.Single() as server, lqruns.Host(server.address) as host:
        host.next_ms = host.launched_ms + 1
        host.run("nightly", 1)
        yield "Every server", "", server.ask("GET", "/metrics", timeout=lqadmin.PATIENCE)[1]
    with lqadmin.Single(http) as server:
        yield ("HTTP API", "These exist only with the [HTTP API](../programs/http.md). Its connections and requests also count above.",
               server.ask("GET", "/metrics", timeout=lqadmin.PATIENCE)[1])
    with tempfile.TemporaryDirectory() as folder:
        ca, tokens, rights = lqpki.Authority(folder), Path(folder, "tokens"), Path(folder, "rights")
        tokens.write_text("# none\n")
        rights.write_text("see worker *\n")
        with lqadmin.Single(http, f"--http-tokens={tokens}", f"--rights={rights}", *ca.node().flags()) as server:
            server.tls = ca.client("worker").context()
            yield ("TLS", "These exist only with [TLS](../operate/access.md).",
                   server.ask("GET", "/metrics", timeout=lqadmin.PATIENCE)[1])
    with lqcluster.Cluster(options=["--election-ms=1500"]) as cluster:
        yield ("Raft cluster", "An in-memory server omits these.",
               cluster.wait_for_leader().ask("GET", "/metrics", timeout=lqadmin.PATIENCE)[1])


def labels_of(name: str, text: str) -> dict[str, list[str]]:
    """Returns the values of each label of a metric, in the order of their first appearance."""
    found: dict[str, dict[str, None]] = {}
    for labels in re.findall(rf"^{name}(?:_bucket)?\{{(.*)\}} ", text, re.M):
        for label, value in re.findall(r'(\w+)="(.*?)"', labels):
            found.setdefault(label, {})[value] = None
    return {label: list(values) for label, values in found.items()}


def page(root: Path) -> str:
    kinds = list(scrapes())
    everything = "\n".join(text for _, _, text in kinds)
    parts, seen = [INTRODUCTION], set()
    histograms: dict[str, list[str]] = {}
    for heading, introduction, text in kinds:
        rows = ["| Metric | Type | Meaning |", "| --- | --- | --- |"]
        for name, meaning, kind in re.findall(r"^# HELP (\w+) (.*)\n# TYPE \1 (\w+)$", text, re.M):
            if name in seen:
                continue
            seen.add(name)
            labels = labels_of(name, everything)
            if bounds := labels.pop("le", None):
                histograms.setdefault(", ".join(bounds), []).append(f"`{name}`")
            values = "".join(f" `{label}` is one of `{'`, `'.join(labels[label])}`." for label in labels if label not in OPEN_LABELS)
            rows.append(f"| `{name}{'{%s}' % ','.join(labels) if labels else ''}` | {kind} | {meaning}{values} |")
        parts += [f"## {heading}", introduction, "\n".join(rows)]
    parts += ["## Histogram buckets", "\n".join(f"- {', '.join(names)}: {bounds}" for bounds, names in histograms.items())]
    return "\n\n".join(filter(None, parts))

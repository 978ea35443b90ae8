# build.py gathers the pages and adds docs_dir.
site_name: Loquet
site_description: A distributed lock service with fair queues, leases and fencing tokens
strict: true
use_directory_urls: false
theme:
  name: material
  font: false # do not load web fonts from another host
  icon: {logo: material/lock}
  features: [search.highlight]
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      primary: blue grey
      toggle: {icon: material/weather-night, name: Dark colors}
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      primary: blue grey
      toggle: {icon: material/weather-sunny, name: Light colors}
extra_css: [site.css]
plugins:
  - search:
      separator: '[\s\-,;()=*"]+'
markdown_extensions:
  - attr_list
  - toc: {permalink: true}
# docs/README.md has the same groups.
nav:
  - Overview: index.md
  - contents.md
  - Start:
      - start/tutorial.md
      - start/how-locks-work.md
      - start/guarantees.md
      - start/comparison.md
  - Lock a command:
      - jobs/run.md
      - jobs/scheduled.md
      - jobs/ci.md
      - jobs/pools.md
  - Lock in a program:
      - programs/libraries.md
      - programs/python.md
      - programs/node.md
      - programs/go.md
      - programs/java.md
      - programs/c.md
      - programs/http.md
      - programs/protect-data.md
      - programs/web-apps.md
      - source/deploy/examples/http/index.md
  - Install:
      - install/packages.md
      - install/servers.md
      - install/kubernetes.md
      - install/by-hand.md
      - source/deploy/kubernetes/index.md
      - source/deploy/container/index.md
      - source/deploy/proxies/index.md
  - Operate:
      - operate/access.md
      - operate/certificates.md
      - operate/monitoring.md
      - operate/nodes.md
      - operate/backup.md
      - operate/disaster-recovery.md
      - operate/troubleshooting.md
      - operate/sizing.md
  - Reference:
      - reference/commands.md
      - reference/setup.md
      - reference/options.md
      - reference/metrics.md
      - reference/alerts.md
      - reference/http-api.md
      - reference/admin-api.md
      - C headers:
          - api/loquet.md
          - api/loquet_uv.md
          - api/loquet_election.md
          - api/loquet_set.md
          - api/loquet_testing.md
      - CHANGELOG.md
      - CHANGELOG-earlier.md
  - Internals:
      - CONTRIBUTING.md
      - internals/architecture.md
      - internals/protocol.md
      - internals/audit.md
      - internals/benchmarks.md
      - internals/testing.md
      - internals/decisions/index.md
      - source/deploy/setup/index.md
      - source/deploy/site/index.md

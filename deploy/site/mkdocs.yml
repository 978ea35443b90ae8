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
# The table under "Documentation" in README.md has the same groups.
nav:
  - Start:
      - Overview: index.md
      - tutorial.md
      - how-locks-work.md
      - leases.md
      - fencing.md
      - comparison.md
      - benchmarks.md
  - Lock a command:
      - jobs.md
      - kubernetes-jobs.md
      - ci.md
      - run.md
      - pools.md
      - More recipes:
          - job-takeover.md
          - job-alerts.md
          - database-migrations.md
          - rebooting-hosts.md
  - Lock in a program:
      - python.md
      - node.md
      - go.md
      - java.md
      - spring-boot.md
      - client-library.md
      - http-api.md
      - clients.md
      - Recipes:
          - web-apps.md
          - schedulers.md
          - elections.md
          - transactions.md
          - migrating.md
  - Install:
      - install.md
      - containers.md
      - helm.md
      - source/deploy/kubernetes/index.md
      - building.md
      - operations.md
      - growing.md
      - dns-name.md
      - sizing.md
  - Operate:
      - source/deploy/prometheus/index.md
      - health.md
      - metrics.md
      - maintenance.md
      - backup.md
      - membership.md
      - moving.md
      - client-files.md
      - quotas.md
      - data-directory.md
  - Solve a problem:
      - troubleshooting.md
      - inspecting-locks.md
      - disaster-recovery.md
      - source/deploy/helm/index.md
      - source/deploy/container/index.md
  - Secure:
      - security.md
      - access.md
      - revocation.md
      - certificates.md
      - tls.md
  - Reference:
      - guarantees.md
      - audit.md
      - command-line.md
      - reference/commands.md
      - reference/setup.md
      - reference/options.md
      - reference/metrics.md
      - reference/http-api.md
      - locks-api.md
      - reference/admin-api.md
      - C headers:
          - api/loquet.md
          - api/loquet_uv.md
          - api/loquet_election.md
          - api/loquet_set.md
          - api/loquet_testing.md
      - protocol.md
      - glossary.md
      - compatibility.md
      - CHANGELOG.md
  - Contribute:
      - CONTRIBUTING.md
      - architecture.md
      - testing.md
      - decisions/index.md
      - source/deploy/setup/index.md
      - source/deploy/site/index.md

# build.py gathers the pages and adds docs_dir.
site_name: Loquet
site_description: A distributed lock service with fair queues, leases and fencing tokens
strict: true
use_directory_urls: false
theme:
  name: material
  font: false # do not load web fonts from another host
  icon: {logo: material/lock}
  features: [navigation.sections, search.highlight]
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
nav:
  - Overview: index.md
  - Tutorial:
      - tutorial.md
      - how-locks-work.md
  - How-to guides:
      - install.md
      - growing.md
      - dns-name.md
      - building.md
      - containers.md
      - helm.md
      - source/deploy/kubernetes/index.md
      - jobs.md
      - kubernetes-jobs.md
      - ci.md
      - run.md
      - job-takeover.md
      - job-alerts.md
      - database-migrations.md
      - rebooting-hosts.md
      - schedulers.md
      - leases.md
      - pools.md
      - elections.md
      - fencing.md
      - transactions.md
      - web-apps.md
      - migrating.md
      - writing-a-client.md
  - Operations:
      - operations.md
      - sizing.md
      - quotas.md
      - health.md
      - source/deploy/prometheus/index.md
      - maintenance.md
      - membership.md
      - moving.md
      - client-files.md
      - data-directory.md
      - inspecting-locks.md
      - troubleshooting.md
      - backup.md
      - disaster-recovery.md
  - Security:
      - security.md
      - access.md
      - revocation.md
      - certificates.md
      - tls.md
      - threat-model.md
  - Reference:
      - guarantees.md
      - command-line.md
      - reference/commands.md
      - reference/setup.md
      - reference/options.md
      - clients.md
      - client-library.md
      - api/loquet.md
      - api/loquet_uv.md
      - api/loquet_election.md
      - api/loquet_set.md
      - api/loquet_testing.md
      - python.md
      - node.md
      - go.md
      - java.md
      - spring-boot.md
      - http-api.md
      - reference/http-api.md
      - protocol.md
      - locks-api.md
      - reference/admin-api.md
      - metrics.md
      - reference/metrics.md
      - compatibility.md
      - comparison.md
      - benchmarks.md
      - glossary.md
      - CHANGELOG.md
  - Internals:
      - architecture.md
      - testing.md
      - CONTRIBUTING.md
      - decisions/index.md
      - source/deploy/setup/index.md
      - source/deploy/site/index.md

# build.py gathers the pages and adds docs_dir.
site_name: Loquet
site_description: A lock service with fair queues, leases and fencing tokens
strict: true
use_directory_urls: false
theme:
  name: material
  font: false # they would come from another host
  icon: {logo: material/lock}
  features: [navigation.sections, search.highlight]
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      primary: blue grey
      toggle: {icon: material/weather-night, name: Dark colours}
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      primary: blue grey
      toggle: {icon: material/weather-sunny, name: Light colours}
extra_css: [site.css]
plugins:
  - search:
      separator: '[\s\-,;()=*"]+'
markdown_extensions:
  - attr_list
  - toc: {permalink: true}
nav:
  - Overview: index.md
  - Understand:
      - guarantees.md
      - comparison.md
      - benchmarks.md
  - Use:
      - command-line.md
      - C: client-library.md
      - Python: python.md
      - node.md
      - go.md
      - fencing.md
  - Run:
      - install.md
      - containers.md
      - operations.md
      - security.md
      - backup.md
      - disaster-recovery.md
      - inspecting-locks.md
      - source/deploy/prometheus/index.md
  - Reference:
      - configuration.md
      - api/loquet.md
      - api/loquet_uv.md
      - locks-api.md
      - metrics.md
      - protocol.md
  - Develop:
      - writing-a-client.md
      - architecture.md
      - testing.md
      - decisions/index.md
      - source/deploy/site/index.md

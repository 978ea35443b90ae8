#!/bin/bash
# Builds an apt archive for offline test machines. It downloads what the clean root needs to install the given packages,
# using the root's own sources. Fails if a dependency is not available in that release without backports.
#
# usage: tests/deploy/packages/archive.sh ROOT FOLDER PACKAGE...         (absolute paths; a package is a name or a file)
set -euo pipefail

[ $# -ge 3 ] || { sed -n '2,/^set/{s/^# \{0,1\}//p}' "$0" && exit 2; }
mkdir -p "$2"/{partial,lists/partial}
cd "$2"
apt=(apt-get -qq -o "Dir::Etc::SourceList=$1/etc/apt/sources.list" -o "Dir::Etc::SourceParts=$1/etc/apt/sources.list.d"
    -o "Dir::State::status=$1/var/lib/dpkg/status" -o "Dir::State::Lists=$2/lists" -o "Dir::State::extended_states=$2/states"
    -o "Dir::Cache=$2" -o "Dir::Cache::archives=$2" -o APT::Sandbox::User=root -o Acquire::Languages=none -o Acquire::Retries=3)
"${apt[@]}" update
"${apt[@]}" install --download-only --no-install-recommends "${@:3}"
dpkg-scanpackages . >Packages

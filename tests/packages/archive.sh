#!/bin/bash
# Fetches what a clean root lacks to install these packages, from that root's own sources, and makes an archive of it for
# machines without a network. Fails if that release without backports does not have it all.
#
# usage: tests/packages/archive.sh ROOT FOLDER PACKAGE...         (absolute paths; a package is a name or a file)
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

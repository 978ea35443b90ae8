#!/bin/bash
# Installs one language's pinned Redis libraries into build/callers/LANGUAGE, and builds its program for the section "calls" of
# measure.py. With SOURCE, the source tree of the previous release, it also builds with that release's library. It repeats
# only what is out of date.
#
# usage: tests/bench/callers/build.sh python|node|go|java [SOURCE]
set -euo pipefail

[[ $# -le 2 && ${1:-} =~ ^(python|node|go|java)$ ]] || { sed -n '2,/^set/{s/^# \{0,1\}//p}' "$0" && exit 2; }
root=$(cd "$(dirname "$0")/../../.." && pwd)
baseline=${2:+$(realpath -e "$2")}
out=$root/build/callers/$1
mkdir -p "$out"
cd "$root/tests/bench/callers/$1"

# if_changed FILE COMMAND...: runs the command unless it has succeeded with this version of the file.
if_changed() {
    cmp -s "$1" "$out/$1.done" || { "${@:2}" && cp "$1" "$out/$1.done"; }
}

case $1 in
python)
    if_changed requirements.txt /usr/bin/python3 -m pip install --quiet --upgrade --target "$out" -r requirements.txt
    ;;
node)
    cp package.json package-lock.json "$out"
    if_changed package-lock.json env -C "$out" npm ci --ignore-scripts --no-audit --no-fund --loglevel=error
    ;;
go)
    export GOTOOLCHAIN=auto GOWORK=off
    go build -buildvcs=false -o "$out/loquet" .
    if [ -n "$baseline" ]; then
        cp go.mod go.sum "$out"
        go mod edit -replace "loquet=$baseline/client/go" "$out/go.mod"
        go build -buildvcs=false -modfile "$out/go.mod" -o "$out/baseline" .
    fi
    ;;
java)
    # The conformance driver's jar contains the library.
    builder=tests/clients/conformance/drivers/java/build.sh
    mkdir -p "$out/loquet" "$out/baseline"
    "$root/$builder" "$out/loquet"
    [ -z "$baseline" ] || "$baseline/$builder" "$out/baseline"
    cmp -s pom.xml "$out/pom.xml.done" || rm -rf "$out/redis"
    if_changed pom.xml mvn --batch-mode --quiet "-Dmaven.repo.local=$out/maven" "-DoutputDirectory=$out/redis" \
        org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies
    if_changed Callers.java javac -proc:none -cp "$out/loquet/driver.jar:$out/redis/*" -d "$out/classes" Callers.java
    ;;
esac

#!/bin/bash
# Builds application/ outside the source tree, for Spring Boot 3 and 4, from the jars that `client/java/check.sh build` installed.
set -euo pipefail

root=$(cd "$(dirname "$0")/../../.." && pwd)
out=$(realpath -m "${LQ_BUILD:-$root/build}")
version=$(sed -n 's|.*<revision>\(.*\)</revision>|\1|p' "$root/client/java/pom.xml")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
export MAVEN_OPTS='-XX:TieredStopAtLevel=1 -XX:+UseSerialGC'

# build BOOT SHEDLOCK
build() {
    cp -r "$root/tests/clients/spring/application" "$work/$1"
    sed -i "s|>BOOT<|>$1<|" "$work/$1/pom.xml"
    mvn --batch-mode --quiet -f "$work/$1" "-Dmaven.repo.local=$out/maven" "-Dloquet.version=$version" "-Dshedlock.version=$2" package
    install -D "$work/$1/target/application-1.jar" "$out/spring/boot${1%%.*}.jar"
}

build 3.5.16 6.10.0
build 4.2.1 7.10.1

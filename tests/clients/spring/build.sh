#!/bin/bash
# Builds application/ outside the source tree, for Spring Boot 3 and 4, from the jars that `client/java/check.sh build` installed.
set -euo pipefail

root=$(cd "$(dirname "$0")/../../.." && pwd)
out=$(realpath -m "${LQ_BUILD:-$root/build}")
version=$(sed -n 's|.*<revision>\(.*\)</revision>|\1|p' "$root/client/java/pom.xml")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
export MAVEN_OPTS='-XX:TieredStopAtLevel=1 -XX:+UseSerialGC'

# examples REGISTRY: prints the manual's Java examples for test_recipes.py, with six seconds in place of ten minutes.
examples() {
    awk '/^#+ / { wanted = /^#+ (ShedLock|Spring Integration|Spring)$/ } /^```/ { inside = /java/; next } wanted && inside' \
        "$root"/docs/programs/{java,protect-data}.md |
        sed "s/LoquetLockRegistry/$1/; s/System.out/Manual/" | sed 's|"0 \*/10 |"*/6 * |; s|"5m"|"3s"|'
}

# build BOOT SHEDLOCK REGISTRY
build() {
    cp -r "$root/tests/clients/spring/application" "$work/$1"
    sed -i "s|>BOOT<|>$1<|" "$work/$1/pom.xml"
    mkdir "$work/$1/src/main/java/manual"
    examples "$3" | cat "$work/$1/Manual.java.in" - >"$work/$1/src/main/java/manual/Manual.java"
    sed '1i package manual;' "$root/client/java/examples/BothLocks.java" >"$work/$1/src/main/java/manual/BothLocks.java"
    mvn --batch-mode --quiet -f "$work/$1" "-Dmaven.repo.local=$out/maven" "-Dloquet.version=$version" "-Dshedlock.version=$2" package
    install -D "$work/$1/target/application-1.jar" "$out/spring/boot${1%%.*}.jar"
}

build 3.5.16 6.10.0 LoquetLockRegistry6
build 4.2.1 7.12.0 LoquetLockRegistry

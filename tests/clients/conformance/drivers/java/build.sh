#!/bin/bash
# Compiles the Java client and its conformance driver into OUT/driver.jar, unless that is up to date. This needs no Maven.
# It builds a jar because loading classes from a directory fails once the process is out of file descriptors.
#
# usage: build.sh OUT
set -euo pipefail

out=$1
cd "$(dirname "$0")"
mapfile -t sources < <(find ../../../../../client/java/core/src/main/java/loquet conformance -name '*.java' | sort)
checksum=$(cat "${sources[@]}" | sha256sum)
[ ! -f "$out/driver.jar" ] || [ "$checksum" != "$(cat "$out/checksum")" ] || exit 0

rm -rf "$out/classes" "$out/driver.jar"
javac -J-XX:TieredStopAtLevel=1 -J-XX:+UseSerialGC --release 17 -XDstringConcat=inline -encoding UTF-8 -d "$out/classes" "${sources[@]}"
echo "$checksum" >"$out/checksum"
jar --create --no-compress --file "$out/driver.jar" -C "$out/classes" .

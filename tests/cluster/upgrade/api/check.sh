#!/bin/bash
# Compares the public API of each library with the last release.
# A new version number excuses nothing: only the reports in accepted.txt pass. sample.txt tests the check itself.
#
# usage: tests/cluster/upgrade/api/check.sh [c|go|java|node|python]...     (default: all)
#
# Requires the release build and the last release in $LQ_BUILD, and the packages from `deploy/install-deps.sh clients
# api`. The other tools come from their languages' registries.
set -uo pipefail

here=$(cd "$(dirname "$0")" && pwd)
root=$(realpath "$here/../../../..")
out=$(realpath -m "${LQ_BUILD:-$root/build}")
version=$(sed -n 's/^version=//p' "$here/../build_last_release.sh")
released=${LQ_RELEASED:-$out/released}/$version
# shellcheck source=../../../support/reports.sh
. "$root/tests/support/reports.sh"

griffe=griffelib==2.4.1
dependency_plugin=org.apache.maven.plugins:maven-dependency-plugin:3.8.1

# breaks_LANGUAGE OLD:NEW... runs in a scratch directory. For each pair, it writes the breaking changes from ../OLD to
# ../NEW into the file OLD:NEW, one per line. Both directories are laid out like a release.

# ---- C. The release has no debug information, so its libraries show abidiff only the symbols. The types come
# from a second library, which has a pointer to each exported function, and every type of the headers.

# describe_c VERSION
describe_c() {
    [ -f "$1.so" ] || {
        printf '#include "%s"\n' "../$1"/include/*.h
        nm --dynamic --defined-only "../$1"/lib/libloquet*.so | sed -n 's/.* T \([a-z0-9_]*\).*/__typeof__(\1) *api_\1;/p'
    } | gcc -x c - -I "../$1/include" -g -fno-eliminate-unused-debug-types -shared -o "$1.so"
}

# compare_c OLD NEW
compare_c() {
    local library
    for library in "../$1"/lib/libloquet*.so; do
        abidiff --no-added-syms "$library" "../$2/lib/${library##*/}" >report 2>&1 || echo "${library##*/}: $(tr -s '\n ' ' ' <report)"
    done
    describe_c "$1" && describe_c "$2" || return
    abidiff --no-added-syms --leaf-changes-only "$1.so" "$2.so" >report
    # The two low bits of the status mean an error. Each paragraph after the summary becomes one line.
    (($? & 3)) && return 1
    awk -v RS= 'NR > 1 { $1 = $1; print }' report
}

breaks_c() {
    local pair
    for pair; do
        compare_c "${pair%:*}" "${pair#*:}" >"$pair" || return
    done
}

# ---- Go.

breaks_go() {
    go build -C "$here/go" -buildvcs=false -o "$PWD/breaks" && GOROOT=$(go env GOROOT) ./breaks "$@"
}

# ---- Java. All versions are compiled with today's frameworks.

# Lists the jars of japicmp in tool/classpath, and those that the modules need in MODULE/classpath. Maven does not lock its
# local repository, so this one is not shared with other tests.
resolve_jars() {
    (cd "$root/client/java" && cp -r --parents .mvn pom.xml ./*/pom.xml "$OLDPWD") && cp -r "$here/java" tool || return
    perl -0pi -e 's{<dependency>.*?</dependency>}{my $text = $&; $text =~ />(loquet|test)</ ? "" : $text}gse;
        s{<modules>}{$&<module>tool</module>}' pom.xml ./*/pom.xml || return
    mvn --batch-mode --quiet "-Dmaven.repo.local=$out/maven-api" "$dependency_plugin:build-classpath" -Dmdep.outputFile=classpath
}

breaks_java() {
    local jvm=(-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Duser.language=en) frameworks
    resolve_jars && javac "${jvm[@]/#/-J}" -cp "$(<tool/classpath)" tool/*.java || return
    frameworks=$(awk -v RS=: 'FILENAME !~ /tool/ && !seen[$0]++' ./*/classpath | paste -sd:)
    java "${jvm[@]}" -cp "tool:$(<tool/classpath)" Breaks "$frameworks" "$@" >/dev/null
}

# ---- Node.js, with the compiler that the client pins.

breaks_node() {
    cp "$root"/client/node/package{,-lock}.json . &&
        npm ci --include=dev --ignore-scripts --prefer-offline --no-audit --no-fund --no-update-notifier --loglevel=error &&
        NODE_PATH=node_modules node "$here/node/breaks.js" "$@"
}

# ---- Python.

breaks_python() {
    local pair
    /usr/bin/python3 -m pip --quiet --disable-pip-version-check install --root-user-action=ignore --no-deps --target . "$griffe" || return
    for pair; do
        PYTHONPATH=. /usr/bin/python3 "$here/python_breaks.py" ../{"${pair%:*}","${pair#*:}"}/source/client/python/src >"$pair" || return
    done
}

# ---- The tests.

# is_compatible OLD:NEW
is_compatible() {
    grep -vxEf <(grep '^[^#]' "$here/accepted.txt") "$1"
    [ $? -eq 1 ] && return
    echo "the API is not compatible with ${1%:*}" >&2
    return 1
}

# finds_sample_breaks LANGUAGE
finds_sample_breaks() {
    local pattern
    awk -F/ -v language="$1" '/^=/ { current = $2 } current == language && sub(/^!/, "")' "$here/sample.txt" >expected
    is_compatible old:new >found 2>/dev/null && echo "the sample's breaks pass the check" && return 1
    while read -r pattern; do
        grep -qE "$pattern" found || { cat found && echo "no report matches $pattern" && return 1; }
    done <expected
    ! grep -vEf expected found
}

# check LANGUAGE
check() {
    local status=0
    "breaks_$1" "$version:today" old:new || { echo "$1: the comparison failed" && return 1; }
    echo "$1 $version"
    test_case "$1 $version" is_compatible "$version:today" || status=1
    test_case "$1 sample" finds_sample_breaks "$1" || status=1
    return $status
}

# write_sample NAME SIGN
write_sample() {
    local line file
    while IFS= read -r line; do
        case $line in
        =*) file=$1/source/${line:1} && mkdir -p "${file%/*}" ;;
        " "* | "$2"*) echo "${line:1}" >>"$file" ;;
        esac
    done <"$here/sample.txt"
    mkdir "$1/lib" && ln -s source/client/c "$1/include" && gcc "$1/include/loquet.c" -shared -o "$1/lib/libloquet.so"
}

work=$(mktemp -d) && trap 'rm -rf "$work"' EXIT && cd "$work" || exit 1
mkdir today && ln -s "$root" today/source && ln -s "$root/client/c/include" today && ln -s "$out/release/client" today/lib || exit 1
[ -d "$released" ] || { echo "$released is missing. Build it with: tests/parts.sh released" && exit 1; }
ln -s "$released" . && write_sample old - && write_sample new + || exit 1
[ $# -gt 0 ] || set -- c go java node python
failed=0
for language; do
    mkdir "$work/$language" && cd "$work/$language" && check "$language" || failed=1
done
[ "$failed" -eq 0 ]

#!/bin/bash
# Compares the public API of each library with every release that has that library. accepted.txt lists the reports
# that break no program.
#
# usage: tests/cluster/upgrade/api/check.sh [c|go|java|node|python]...     (default: all)
#
# Requires the release build and the past releases in $LQ_BUILD, and the packages from `deploy/install-deps.sh clients
# api`. The other tools come from their languages' registries.
set -uo pipefail

here=$(cd "$(dirname "$0")" && pwd)
root=$(realpath "$here/../../../..")
out=$(realpath -m "${LQ_BUILD:-$root/build}")
released=${LQ_RELEASED:-$out/released}
# shellcheck source=../../../support/reports.sh
. "$root/tests/support/reports.sh"

apidiff=golang.org/x/exp/cmd/apidiff@v0.0.0-20261009195045-ca0d7ba23607
griffe=griffelib==2.4.1
maven=(mvn --batch-mode --quiet "-Dmaven.repo.local=$out/maven")
dependency_plugin=org.apache.maven.plugins:maven-dependency-plugin:3.8.1

# Each language has two functions, which run in a scratch directory of that language. prepare_X installs the tool and
# describes the current API. breaks_X RELEASE prints the breaking changes since the release in that directory.

# ---- C. The releases have no debug information, so their libraries show abidiff only the symbols. The types come
# from a second library, which has a pointer to each exported function, and every type of the headers.

# describe_c INCLUDE LIB NAME
describe_c() {
    {
        printf '#include "%s"\n' "$1"/*.h
        nm --dynamic --defined-only "$2"/libloquet*.so | sed -n 's/.* T \([a-z0-9_]*\).*/__typeof__(\1) *api_\1;/p'
    } | gcc -x c - -I "$1" -g -fno-eliminate-unused-debug-types -shared -o "$3.so"
}

prepare_c() {
    describe_c "$root/client/c/include" "$out/release/client" today
}

breaks_c() {
    local library
    for library in "$1"/lib/libloquet*.so; do
        abidiff --no-added-syms "$library" "$out/release/client/${library##*/}" >report || cat report
    done
    describe_c "$1/include" "$1/lib" old || return
    abidiff --no-added-syms --leaf-changes-only old.so today.so >report
    # The two low bits of the status mean an error. Each paragraph after the summary becomes one line.
    (($? & 3)) && return 1
    awk -v RS= 'NR > 1 { $1 = $1; print }' report
}

# ---- Go.

prepare_go() {
    GOBIN=$PWD go install "$apidiff" && env -C "$root/client/go" "$PWD/apidiff" -m -w "$PWD/today" loquet
}

breaks_go() {
    env -C "$1/source/client/go" "$PWD/apidiff" -m -w "$PWD/old" loquet && ./apidiff -m -incompatible old today
}

# ---- Java.

# build_jars SOURCE NAME: builds a copy of the modules, without their tests, into NAME/MODULE.jar, and lists their dependencies.
build_jars() {
    local jar
    rm -rf "$2" && mkdir "$2" && tar -C "$1/client/java" --exclude=target --exclude=src/test -c . | tar -C "$2" -x || return
    "${maven[@]}" -f "$2" package "$dependency_plugin:build-classpath" -Dmdep.outputFile=classpath -DskipTests \
        -Dmaven.javadoc.skip -Drevision=0 >&2 || return
    for jar in "$2"/*/target/*-0.jar; do
        cp "$jar" "${jar%/target/*}.jar" || return
    done
}

prepare_java() {
    "${maven[@]}" -f "$here" "$dependency_plugin:copy-dependencies" "-DoutputDirectory=$PWD/japicmp" && build_jars "$root" today
}

breaks_java() {
    local jar module
    build_jars "$1/source" old || return
    for jar in old/*.jar; do
        module=$(basename "$jar" .jar)
        java -cp 'japicmp/*' japicmp.JApiCmp --old "$jar" --new "today/$module.jar" --exclude loquet.internal \
            --old-classpath "$(<"old/$module/classpath")" --new-classpath "$(<"today/$module/classpath")" \
            --only-incompatible --error-on-binary-incompatibility --error-on-source-incompatibility >report || cat report
    done
}

# ---- Node.js, with the compiler that the client pins.

prepare_node() {
    cp "$root"/client/node/package{,-lock}.json . &&
        npm ci --include=dev --ignore-scripts --prefer-offline --no-audit --no-fund --no-update-notifier --loglevel=error &&
        cp "$root"/client/node/*.d.ts .
}

breaks_node() {
    local package=$1/source/client/node modules
    mapfile -t modules < <(basename -s .d.ts "$package"/*.d.ts)
    NODE_PATH=node_modules node "$here/typescript_uses.js" "$package" "${modules[@]}" >uses.mts || return
    cp "$package/test/consumer.mts" . || return
    node_modules/.bin/tsc --strict --noEmit --skipLibCheck --module node16 --target es2022 --lib es2022,esnext.disposable \
        --types node consumer.mts uses.mts
}

# ---- Python.

prepare_python() {
    /usr/bin/python3 -m venv . && bin/pip --quiet --disable-pip-version-check install --no-deps "$griffe"
}

breaks_python() {
    bin/python "$here/python_breaks.py" "$1/source/client/python/src" "$root/client/python/src"
}

# ---- Main.

# compare LANGUAGE RELEASE
compare() {
    local version=${2##*/} status=0
    "breaks_$1" "$2" >breaks || status=$?
    sed "s/^/$version /" breaks | grep -vxEf <(grep '^[^#]' "$here/accepted.txt")
    [[ ${PIPESTATUS[1]} -eq 1 && $status -eq 0 ]] && return
    echo "$1: the API is not compatible with $version, or the tool failed"
    return 1
}

work=$(mktemp -d) && trap 'rm -rf "$work"' EXIT
[ $# -gt 0 ] || set -- c go java node python
failed=0
for language; do
    mkdir "$work/$language" && cd "$work/$language" && "prepare_$language" || exit 1
    for release in "$released"/*; do
        [[ $language == c || -d $release/source/client/$language ]] || continue
        echo "$language ${release##*/}"
        test_case "$language ${release##*/}" compare "$language" "$release" || failed=1
    done
done
[ "$failed" -eq 0 ]

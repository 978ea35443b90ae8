#!/bin/bash
# Installs the pinned frameworks of the application tests, and the tools of tests/server/http, under LQ_BUILD/apps (default:
# build/apps). Does nothing, and needs no network, if they are up to date.
#
# usage: tests/clients/apps/install_frameworks.sh [python|node|go|spring|schemathesis|generator]...   default: all
#
# Requires the packages from `deploy/install-deps.sh apps`. LQ_PYTHON is the interpreter to test with.
set -euo pipefail

here=$(cd "$(dirname "$0")" && pwd)
out=$(realpath -m "${LQ_BUILD:-$here/../../../build}")/apps
python=${LQ_PYTHON:-/usr/bin/python3}
wanted=${*:-python node go spring schemathesis generator}
generator=org.openapitools:openapi-generator-cli:7.27.0
mkdir -p "$out"

# update NAME STAMP: runs install_NAME in a new directory, unless that directory was installed with the same STAMP.
update() {
    if [[ " $wanted " == *" $1 "* ]] && [ "$(cat "$out/$1/stamp" 2>/dev/null)" != "$2" ]; then
        rm -rf "${out:?}/$1"
        mkdir "$out/$1"
        cd "$out/$1"
        "install_$1"
        echo "$2" >stamp
    fi
}

install_python() {
    local pip=(bin/python -m pip --quiet --disable-pip-version-check)
    "$python" -m venv .
    "${pip[@]}" install --no-deps --constraint "$here/requirements.txt" setuptools wheel packaging
    # uWSGI has no wheel. pip must not cache the build, which is linked against this interpreter and this system.
    # The tests do not need it optimized.
    CFLAGS=-O0 "${pip[@]}" install --no-deps --no-build-isolation --no-cache-dir --requirement "$here/requirements.txt"
    "${pip[@]}" check
    # test_install.py builds the client offline, in isolation.
    "${pip[@]}" download --no-deps --constraint "$here/requirements.txt" --dest wheels setuptools
}

install_node() {
    cp "$here/package.json" "$here/package-lock.json" .
    npm ci --include=dev --ignore-scripts --prefer-offline --no-audit --no-fund --no-update-notifier --loglevel=error
}

install_go() {
    cp "$here/go/go.mod" "$here/go/go.sum" .
    GOMODCACHE=$PWD/modules go mod download -modcacherw
}

install_spring() {
    cp "$here/spring/pom.xml" .
    mvn --batch-mode --quiet "-Dmaven.repo.local=$PWD/maven" org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies \
        -DoutputDirectory=jars
}

install_schemathesis() {
    local pip=(bin/python -m pip --quiet --disable-pip-version-check)
    "$python" -m venv .
    "${pip[@]}" install --no-deps --no-compile --requirement "$here/../../server/http/requirements.txt"
    "${pip[@]}" check
}

# OpenAPI Generator, and what the Python client that it generates needs.
install_generator() {
    local pip=(bin/python -m pip --quiet --disable-pip-version-check)
    mvn --batch-mode --quiet "-Dmaven.repo.local=$PWD/maven" org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy \
        "-Dartifact=$generator" -Dmdep.stripVersion -DoutputDirectory=.
    "$python" -m venv .
    "${pip[@]}" install --no-deps --no-compile --requirement "$here/../../server/http/generated/requirements.txt"
    "${pip[@]}" check
}

# A virtual environment cannot be moved, so its path is part of the stamp.
update python "$out $("$python" -VV) $(cat "$here/requirements.txt" "$here/install_frameworks.sh" | sha256sum)"
update node "$(sha256sum <"$here/package-lock.json")"
update go "$(sha256sum <"$here/go/go.sum")"
update spring "$(sha256sum <"$here/spring/pom.xml")"
update schemathesis "$out $("$python" -VV) $(sha256sum <"$here/../../server/http/requirements.txt")"
update generator "$out $("$python" -VV) $generator $(sha256sum <"$here/../../server/http/generated/requirements.txt")"

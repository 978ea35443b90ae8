#!/bin/sh
# usage: deploy-in-order.sh BUILD COMMAND [ARGUMENT]...
#
# Runs a deployment, unless one with a higher build number has begun. In that case it exits with 76. Install this script and `loquet`
# on one permanent host that all pipelines deploy through, and create the state file there, as the user that deploys:
#
#     loquet fence --state /srv/app/production.fence 1 -- true
#
# BUILD must grow with each pipeline, and stay the same in a rerun, like GITHUB_RUN_NUMBER or GitLab's CI_PIPELINE_IID. Take it from one
# counter. GitHub counts for each workflow, so roll back with the workflow that deploys. If the counter ever starts again, wait until no
# pipeline is running, delete the state file, and create it again. Do not use LOQUET_TOKEN: the pipeline that comes last has the highest.
#
# The number is stored before COMMAND starts. After build 42 has failed halfway, you can rerun 42, but not 41.
#
# A deployment may go on if its runner dies, and the next one waits for it here. The next one also waits for any process that COMMAND
# leaves behind, and exits with 75 after 30 minutes. So start services through systemd or Docker, and not with `&`.
set -eu
state=/srv/app/production.fence
build=$1
shift

# `loquet fence` would create the file, and a new file accepts any build.
if [ ! -f "$state" ]; then
    echo "not deployed: $state is missing. Run this on the host that keeps that file, or create it as $0 describes" >&2
    exit 73
fi
exec loquet fence --wait 30m --state "$state" "$build" -- "$@"

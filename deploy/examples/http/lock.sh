#!/bin/bash
# Takes a lock over HTTP, through any node that responds. See "Recover from a lost response" in docs/programs/http.md.
#
# The script waits up to 60 s for the lock. If no node responds, each call gives up after five more timeouts. With TLS, prefix the
# nodes with https://, and give curl --cacert and your credentials.
#
# Put your work in place of the echo between the two renewals. Write longer work as `step1 && renew && step2`, because `set -e` has no
# effect there. Nothing renews in the background, so each step must end within 90% of the lease, less one timeout: here, 25 s.

lq_nodes=(127.0.0.1:7314)    # list all nodes here, by IP address
lq_timeout=2                 # whole seconds for each request
lq_node=0 lq_attempt=0 lq_failed='' lq_claim='"key": "job", "claim": "'$(openssl rand -hex 16)'"'
lq_post() {                  # lq_post PATH BODY [WAIT_SECONDS] tries the nodes in turn, and sets $lq_response
  local body=$2 end=$((SECONDS + ${3:-0}))
  while true; do
    if [[ $1 == acquire ]]; then
      body="{\"attempt\": $((++lq_attempt)), \"wait_ms\": $((end > SECONDS ? (end - SECONDS) * 1000 : 0)), ${2#\{}"
    fi
    lq_response=$(curl -s --max-time "$lq_timeout" -w '%{errormsg}HTTP %{http_code}' "${lq_nodes[lq_node]}/v1/$1" -d "$body")
    case $?:${lq_response##*HTTP } in
      0:200) lq_response=${lq_response%HTTP *}; [[ $lq_response != '{'* ]] || return 0; sleep 0.1 ;;    # or a proxy's page
      0:429) [[ $1 != acquire ]] || return 1; sleep 0.1 ;;
      0:4??) return 1 ;;
      28:*) ;;               # timed out, so retry at once
      *) sleep 0.1 ;;
    esac
    lq_node=$(((lq_node + 1) % ${#lq_nodes[@]}))
    ((SECONDS < end + 5 * lq_timeout)) || return 1
  done
}
renew() { lq_post renew "$lq_grant" || { echo "not renewed: $lq_response" >&2; false; }; }
if lq_post acquire "{$lq_claim, \"lease_ms\": 30000}" 60 && [[ $lq_response =~ \"token\":\ *\"([0-9]+) ]]; then
  lq_grant=$lq_response token=${BASH_REMATCH[1]}
  # shellcheck disable=SC2015 # a failure of any of the three commands counts
  renew && echo "working with token $token" && renew || lq_failed=1
  lq_post release "$lq_grant" || [[ $lq_response == *not_held* ]] || echo "not released: $lq_response" >&2
  [[ ! $lq_failed ]]
else
  echo "not acquired: $lq_response" >&2
  lq_post abandon "{$lq_claim, \"attempt\": $lq_attempt}" || echo "not abandoned: $lq_response" >&2; false
fi

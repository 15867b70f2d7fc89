#!/usr/bin/env bash
# Serve a zone file with a temporary dns-api, and compare its answers with the expected ones.
# See docs/guides/test-in-ci.md. The exit status is 0 only if every check passes.
set -euo pipefail

if [ $# -lt 3 ]; then
  echo "usage: $0 DOMAIN ZONE_FILE ANSWERS_FILE [IMPORT_OPTION...]" >&2
  exit 2
fi
domain=$1 zone_file=$2 answers_file=$3
shift 3

# Each line of the answers file is NAME TYPE ANSWER. Several lines can belong to one question.
questions=$(awk 'NF && !/^#/ {print $1, $2}' "$answers_file" | sort -u)
if [ -z "$questions" ]; then
  echo "error: $answers_file has no answers; add a line such as: $domain A 192.0.2.1" >&2
  exit 2
fi

# Port 0 selects a free port, so that several jobs can share a machine.
work=$(mktemp -d)
touch "$work/log"
dns-api up --data-dir "$work/data" --api 127.0.0.1:0 --dns 127.0.0.1:0 --console off >>"$work/log" 2>&1 &
server=$!
trap 'kill "$server" 2>/dev/null && wait "$server" || true; rm -rf "$work"' EXIT

until grep -q 'Stop with Ctrl-C' "$work/log"; do
  if ! kill -0 "$server" 2>/dev/null || [ "$SECONDS" -gt 120 ]; then
    echo "error: dns-api up did not start:" >&2
    cat "$work/log" >&2
    exit 1
  fi
  sleep 0.2
done
port=$(sed -n 's/^ *DNS *127\.0\.0\.1:\([0-9]*\).*/\1/p' "$work/log")

# Without this variable, the commands would use the job's own cluster, if it has one.
export KUBECONFIG=$work/data/kubeconfig

# With --strict, an import fails instead of skipping or changing a record. The temporary server has no proxy, so a file
# with Cloudflare's settings is checked for that provider, and then served with the addresses of its origins.
if grep -q cf_tags= "$zone_file"; then
  dns-api zone import "$zone_file" --origin "$domain" --strict --provider cloudflare.dns.appthrust.io/v1alpha1 "$@" >/dev/null
else
  set -- --strict "$@"
fi
# The import returns when the records are served.
dns-api zone import "$zone_file" --origin "$domain" --apply "$@"
dns-api verify "$domain" --server "127.0.0.1:$port" --differences

# Print the values of the answer, or the response code if the answer is empty.
query() {
  local values
  values=$(dig -r @127.0.0.1 -p "$port" +short -q "$1" -t "$2" | sort)
  if [ -n "$values" ]; then
    echo "$values"
  else
    dig -r @127.0.0.1 -p "$port" -q "$1" -t "$2" | sed -n 's/.*status: \([A-Z]*\),.*/\1/p'
  fi
}

expected_answer() {
  local name type answer
  while read -r name type answer || [ -n "$name" ]; do
    if [ "$name $type" = "$1 $2" ]; then
      echo "$answer"
    fi
  done <"$answers_file" | sort
}

status=0

# A zone is Degraded if a valid record cannot work, such as a CNAME to a missing name in the zone. The table explains those records.
zones=$(dns-api zone list -o json)
if ! grep -q '"status": "Live"' <<<"$zones"; then
  dns-api zone list
  echo "FAILED: $domain has records that do not work"
  status=1
fi

while read -r name type; do
  expected=$(expected_answer "$name" "$type")
  actual=$(query "$name" "$type")
  if [ "$actual" = "$expected" ]; then
    echo "ok: $name $type"
  else
    echo "FAILED: $name $type: expected ${expected//$'\n'/, }, but got ${actual//$'\n'/, }"
    status=1
  fi
done <<<"$questions"
exit "$status"

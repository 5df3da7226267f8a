#!/usr/bin/env bash
# Runs seaworthy with the inputs of action.yml, and adds the report to the job summary.
# macOS has bash 3.2, so this script uses nothing newer.
set -euo pipefail

private=$(mktemp -d "$RUNNER_TEMP/seaworthy-run.XXXXXX")
trap 'rm -rf "$private"' EXIT

# xargs splits words and handles quotes without evaluating anything. It fails on an unmatched quote.
xargs printf '%s\0' <<<"$INPUT_ARGS" >"$private/args"
args=()
while IFS= read -r -d '' argument; do
  args+=("$argument")
done <"$private/args"

if [[ -n $INPUT_KUBECONFIG ]]; then
  export KUBECONFIG="$private/kubeconfig"
  printf '%s\n' "$INPUT_KUBECONFIG" >"$KUBECONFIG"
fi

# Without a source, trial would run the demo, and the job would pass without reading a cluster.
source_option=' (-f|--(manifests|filename|context|kubeconfig|current-cluster))'
if [[ " ${args[*]-} " == *" trial "* && ! " ${args[*]}" =~ $source_option ]]; then
  args+=(--current-cluster)
fi
if [[ -n $INPUT_SLACK_WEBHOOK ]]; then
  args+=(--slack env:INPUT_SLACK_WEBHOOK)
fi

mkdir -p -- "$INPUT_REPORT_DIRECTORY"
for extension in html json junit.xml md sarif; do
  report="$INPUT_REPORT_DIRECTORY/report.$extension"
  # A usage error writes no report, and the report of an earlier step must not stand in for it.
  rm -f -- "$report"
  args+=(--output "$report")
done

status=0
# The action may run an older binary, and a credential plugin prints too. Both streams share one pipe to keep their order.
token=$(od -An -N16 -tx1 /dev/urandom | tr -d ' \n')
echo "::stop-commands::$token"
seaworthy "${args[@]}" 2>&1 || status=$?
printf '\n::%s::\n' "$token"

if [[ -f $INPUT_REPORT_DIRECTORY/report.md ]]; then
  cat -- "$INPUT_REPORT_DIRECTORY/report.md" >>"$GITHUB_STEP_SUMMARY"
fi

echo "exit-code=$status" >>"$GITHUB_OUTPUT"
if [[ -f $INPUT_REPORT_DIRECTORY/report.json ]]; then
  # A runner may lack jq. The report is indented, so only its own fields start with two spaces.
  sed -n 's/^  "decision": "\([a-z_]*\)",$/decision=\1/p' <"$INPUT_REPORT_DIRECTORY/report.json" >>"$GITHUB_OUTPUT"
fi
exit "$status"

#!/usr/bin/env bash
# Runs seaworthy with the inputs of action.yml, annotates the findings, and adds the report to the job summary.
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

if [[ -n ${INPUT_BASE-} ]]; then
  if [[ $INPUT_ARGS == check ]]; then
    args=(trial)
  fi

  # By default, actions/checkout fetches only one commit. If the base stays missing, seaworthy says so.
  base=$INPUT_BASE
  if ! git rev-parse --quiet --verify --end-of-options "$base^{commit}" >/dev/null &&
    [[ $(git rev-parse --is-shallow-repository) == true && $base != *:* ]] &&
    git fetch --quiet --no-tags --depth=1 -- origin "${base#origin/}"; then
    base=$(git rev-parse FETCH_HEAD)
  fi
  args+=("--base=$base")

  # With --base, a cluster is used only if a flag names it.
  if [[ -n $INPUT_KUBECONFIG && " ${args[*]}" != *" --kubeconfig"* ]]; then
    args+=(--kubeconfig "$KUBECONFIG")
  fi
fi

# Without a source, trial would run the demo, and the job would pass without reading a cluster.
source_option=' (-f|--(manifests|filename|context|kubeconfig|current-cluster|merge|base[ =]))'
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

if [[ ${INPUT_ANNOTATE:-${INPUT_BASE:+true}} == true && -f $INPUT_REPORT_DIRECTORY/report.sarif ]]; then
  bash "$(dirname "$0")/annotate.sh" "$INPUT_REPORT_DIRECTORY/report.sarif"
fi
if [[ -f $INPUT_REPORT_DIRECTORY/report.md ]]; then
  cat -- "$INPUT_REPORT_DIRECTORY/report.md" >>"$GITHUB_STEP_SUMMARY"
fi

echo "exit-code=$status" >>"$GITHUB_OUTPUT"
if [[ -f $INPUT_REPORT_DIRECTORY/report.json ]]; then
  # A runner may lack jq. The report is indented, so only its own fields start with two spaces.
  sed -n 's/^  "decision": "\([a-z_]*\)",$/decision=\1/p' <"$INPUT_REPORT_DIRECTORY/report.json" >>"$GITHUB_OUTPUT"
fi
exit "$status"

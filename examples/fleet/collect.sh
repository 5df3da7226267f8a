#!/usr/bin/env bash
# Usage: collect.sh CONTEXT...
# Waits for the Job of job.yaml in each cluster, saves its report in reports/, and merges the reports.
set -uo pipefail

fetch_report() {
  local kubectl=(kubectl --context "$1" --namespace seaworthy-fleet)

  # A Job has no condition until it has succeeded or failed.
  "${kubectl[@]}" wait job/trial --for 'jsonpath={.status.conditions}' --timeout 30m >&2 &&
    "${kubectl[@]}" logs job/trial | base64 --decode | gunzip
}

mkdir -p reports
arguments=()
for context in "${@:?name the context of each cluster}"; do
  name=${context//[\/,]/_}

  # After an error the file is empty or incomplete, so neither it nor an earlier report can pass.
  fetch_report "$context" >"reports/$name.json"
  arguments+=(--merge "reports/$name.json" --expect "$name")
done

exec seaworthy trial "${arguments[@]}" --require-go

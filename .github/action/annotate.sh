#!/usr/bin/env bash
# Prints an annotation for each result of a SARIF report that counts and is in a file.
# Seaworthy itself never prints a workflow command, and a runner may lack jq, so this relies on the report's indentation.
set -euo pipefail

# GitHub shows no more for a job. The most urgent results are first.
left=50

# A message is converted from the escapes of JSON to those of the runner. %B stands for a backslash meanwhile.
sed -n -E '
  /^      "results": \[/,/^      \]/ {
    s/^ *"(level|ruleId|uri|startLine)": "?([^",]*)"?,?$/\1 \2/p
    /^ *"text": / {
      s/%/%25/g; s/\\\\/%B/g; s/\\n/%0A/g; s/\\t/ /g; s/\\"/"/g; s/%B/\\/g
      s/^ *"text": "(.*)"$/text \1/p
    }
    s/^        [}],?$/end/p
  }' <"$1" | while read -r field value; do
  case $field in
    level) level=$value ;;
    ruleId) code=$value ;;
    uri) printf -v file %b "${value//\%/\\x}" ;;
    startLine) line=$value ;;
    text) text=$value ;;
    end)
      if [[ $level != note && -f $file && $file != *[[:cntrl:]]* ]] && ((left-- > 0)); then
        file=${file//\%/%25}
        file=${file//:/%3A}
        printf '::%s file=%s,line=%s,title=%s::%s\n' "$level" "${file//,/%2C}" "$line" "$code" "$text"
      fi
      ;;
  esac
done

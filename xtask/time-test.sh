#!/usr/bin/env bash
# Runs a test for nextest, and appends its name and the CPU seconds of all its processes to $SEAWORTHY_TEST_TIMES.
# nextest also runs each binary to list its tests.
[ -n "${NEXTEST_TEST_NAME:-}" ] || exec "$@"

TIMEFORMAT="%U %S $NEXTEST_BINARY_ID $NEXTEST_TEST_NAME"
{ time "$@" 2>&3 3>&-; } 3>&2 2>>"$SEAWORTHY_TEST_TIMES"

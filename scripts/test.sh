#!/usr/bin/env bash
# Runs "dotnet test", which is the quick tier. Shows the slowest classes and the
# failed tests, and ends with the total: N passed, N failed, N skipped.
#
#   scripts/test.sh [OPTION...]    the options are those of "dotnet test"
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

case ${1:-} in
  -h | --help) usage ;;
  "" | -*) test_with_total "$@" ;;
  *) die "$USAGE" "'$1' is not an option; use --filter to choose tests." ;;
esac

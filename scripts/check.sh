#!/usr/bin/env bash
# Checks what must hold before you submit a change: the format, a Release build
# without warnings, with the analyzers, and "dotnet test".
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

answer_help "$@"
refuse_extra check.sh 0 "$@"

require_dotnet
cd "$REPO"
echo "Checking the format …"
check_format

echo "Building with warnings as errors …"
export Strict=true
build_strictly
scripts/test.sh --no-build

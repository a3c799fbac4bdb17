#!/usr/bin/env bash
# Checks what must hold before you submit a change: the format, a Release build
# without warnings from the analyzers, and "dotnet test".
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

answer_help "$@"
refuse_extra check.sh 0 "$@"

require_dotnet
cd "$REPO"
echo "Checking the format …"
check_format

# The build also checks the code style, and unlike "dotnet format" it sees generated code. It is not incremental, because
# that would skip files that an earlier build had compiled with warnings.
echo "Building with warnings as errors …"
export Strict=true
dotnet_build RaftStore.sln -c Release --no-incremental -clp:NoSummary
scripts/test.sh --no-build

#!/usr/bin/env bash
# Builds the programs, and compiles the scripts' copy of them to ReadyToRun
# code. That takes about 20 s on two cores, and halves the CPU time of each
# start. "dotnet test" runs this, because the tests start hundreds of processes.
#
#   scripts/precompile.sh
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"
answer_help "$@"
refuse_extra precompile.sh 0 "$@"

# Prints the directory of the newest installed version 10 of framework $1.
framework() { dotnet --list-runtimes | sed -nE "s|^$1 (10\.[^ ]+) \[(.*)\]$|\2/\1|p" | tail -n 1; }

# The two programs share most assemblies, so they are compiled together. Few processes load the largest libraries, which are left out.
precompile() {
  local build crossgen work assembly name program inputs=()
  build=$(current_build)
  [[ ! -f $build/precompiled ]] || return 0
  crossgen=$(dotnet msbuild "$REPO/tests/RaftStore.TestKit" -getProperty:Crossgen)
  if [[ ! -x $crossgen ]]; then
    say "The programs are not precompiled, because NuGet has restored no ReadyToRun compiler for this machine."
    return 0
  fi

  work=$build/precompiling
  rm -rf "$work"
  mkdir "$work"
  cp "$build"/kvctl/*.dll "$work"
  cp "$build"/raftstore/*.dll "$work"
  for assembly in "$work"/*.dll; do
    [[ ${assembly##*/} =~ ^(AWSSDK|Microsoft|DnsClient) ]] || inputs+=("$assembly")
  done
  quietly "$crossgen" "${inputs[@]}" -O --single-file-compilation --out-near-input \
    -r "$work/*.dll" -r "$(framework Microsoft.AspNetCore.App)/*.dll" -r "$(framework Microsoft.NETCore.App)/*.dll"

  # Each file is replaced by a link to a new one, so a node that runs from this build keeps what it has loaded.
  for assembly in "${inputs[@]}"; do
    name=${assembly##*/}
    for program in raftstore kvctl; do
      [[ ! -f $build/$program/$name ]] || ln -f "${assembly%.dll}.ni.dll" "$build/$program/$name"
    done
  done
  rm -r "$work"
  touch "$build/precompiled"
}

ensure_product_built
with_build_lock precompile

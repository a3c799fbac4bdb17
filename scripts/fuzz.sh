#!/usr/bin/env bash
# Feeds mutated inputs to every decoder, many more than the ordinary tests do.
#
#   scripts/fuzz.sh [--keep] [N] [WORD...]
#
#   N        inputs for each decoder, 1000000 by default. That takes about ten
#            minutes, half of them for files
#   WORD     only the decoders of these projects: Raft, Node, Storage, Kv, Server
#   --keep   stores inputs that reached new code in tests/*/Fuzzing/Corpus. Every
#            run begins with the stored ones
#
# The same N and the same stored inputs give the same run.
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

keep=false
case ${1:-} in
  -h | --help)
    usage
    exit 0
    ;;
  --keep)
    keep=true
    shift
    ;;
esac
inputs=${1:-1000000}
[[ $inputs =~ ^[1-9][0-9]{0,8}$ ]] || die 2 "How many inputs? '$inputs' is not a number from 1 to 999999999."
shift || true
projects=(Raft Node Storage Kv Server)
for word in "$@"; do
  [[ " ${projects[*],,} " == *" ${word,,} "* ]] || die "$USAGE" "'$word' is not one of ${projects[*]}; see scripts/fuzz.sh --help."
done
(($# > 0)) || set -- "${projects[@]}"
filter=$(printf '|FullyQualifiedName~RaftStore.%s.Tests.' "$@")
FUZZ_KEEP=$keep FUZZ_INPUTS=$inputs exec "$REPO/scripts/test.sh" --filter "Category=Fuzz&(${filter#|})"

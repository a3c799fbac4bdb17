#!/usr/bin/env bash
# Builds everything once, runs the tests, and prints the total. Test projects run
# three at a time.
#
#   scripts/test.sh                      every test
#   scripts/test.sh quick                the fast tests, in about two minutes
#   scripts/test.sh Raft Storage         only projects with one of these words in
#                                        their name
#   scripts/test.sh --filter EXPRESSION  passed to "dotnet test"
#   scripts/test.sh --no-build           uses the existing build
#
# STRICT=true also checks the format, and turns warnings into errors.
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

configuration=${CONFIGURATION:-Release}
results="$BUILD_DIR/test-results"
build=true
filter=()
words=()
is_quick=false
while (($# > 0)); do
  case $1 in
    --filter)
      (($# > 1)) || die 2 "--filter needs an expression, as 'dotnet test --filter' takes it."
      filter=(--filter "$2")
      shift
      ;;
    --no-build) build=false ;;
    -h | --help)
      usage
      exit 0
      ;;
    -*) die 2 "Unknown option $1; see scripts/test.sh --help." ;;
    quick) is_quick=true ;;
    *) words+=("$1") ;;
  esac
  shift
done

if $is_quick; then
  ((${#filter[@]} == 0)) || die 2 "quick has a filter of its own: leave out --filter."
  filter=(--filter "Speed!=Slow&Category!=Fuzz")
fi

# The longest projects come first. The tests of real clusters and of etcd's clients mostly wait, and leave the processors to the projects
# that run at the same time.
readonly LANES=3
long=(RaftStore.Cluster.Tests RaftStore.Mutants.Tests RaftStore.Etcd.Tests)

all_projects() {
  local name
  printf '%s\n' "${long[@]}"
  for name in "$REPO"/tests/*.Tests; do
    name=${name##*/}
    [[ " ${long[*]} " == *" $name "* ]] || printf '%s\n' "$name"
  done
}

# The part of a project's name that words are compared with: "raft" for RaftStore.Raft.Tests.
short_name() {
  local name=${1#RaftStore.}
  name=${name%.Tests}
  printf '%s' "${name,,}"
}

is_wanted() {
  if $is_quick && [[ " ${long[*]} " == *" $1 "* ]]; then return 1; fi
  ((${#words[@]} == 0)) && return 0
  local word
  for word in "${words[@]}"; do
    [[ $(short_name "$1") == *"$(short_name "$word")"* ]] && return 0
  done
  return 1
}

# Ends the script if one of the words is in no project's name.
check_words() {
  local word name names=()
  while IFS= read -r name; do names+=("$(short_name "$name")"); done < <(all_projects)
  for word in "${words[@]}"; do
    [[ " ${names[*]} " == *"$(short_name "$word")"* ]] || die "$USAGE" "No test project is called '$word'. There are:
${names[*]}"
  done
}

# Adds one attribute of the <Counters …/> element of a result file to a total.
counter() {
  local counters=$1 name=$2
  [[ $counters =~ [[:space:]]$name=\"([0-9]+)\" ]] && printf '%s' "${BASH_REMATCH[1]}" || printf 0
}

passed=0 failed=0 skipped=0
broken=()

declare -A pids=() begun=()

start_project() {
  local name=$1
  # Without job control, a background process ignores Ctrl-C.
  (
    trap - INT QUIT
    exec dotnet test "$REPO/tests/$name/bin/$configuration/net10.0/$name.dll" --nologo "${filter[@]}" \
      --logger "trx;LogFileName=$name.trx" --logger "console;verbosity=minimal" --results-directory "$results" \
      </dev/null >"$results/$name.out" 2>&1
  ) &
  pids[$name]=$!
  begun[$name]=$SECONDS
}

# Waits until a running project has ended, and reports it.
await_one() {
  local name code ended=()
  while :; do
    for name in "${!pids[@]}"; do
      kill -0 "${pids[$name]}" 2>/dev/null || ended+=("$name")
    done
    ((${#ended[@]} == 0)) || break
    wait -n || true
  done

  for name in "${ended[@]}"; do
    code=0
    wait "${pids[$name]}" || code=$?
    unset "pids[$name]"
    tell_of_project "$name" "$code" "$((SECONDS - ${begun[$name]}))"
  done
}

# Runs the projects named on standard input, three at a time.
run_projects() {
  local project
  while IFS= read -r project; do
    is_wanted "$project" || continue
    while ((${#pids[@]} >= LANES)); do await_one; done
    start_project "$project"
  done

  while ((${#pids[@]} > 0)); do await_one; done
}

# Adds a finished project to the totals and prints its line. If it failed, also prints the end of its output.
tell_of_project() {
  local name=$1 code=$2 took=$3 trx="$results/$1.trx" counters total executed project_passed
  if [[ ! -s $trx ]]; then
    if ((code == 0)) && ((${#filter[@]} > 0)); then
      return 0
    fi

    tail -n 40 "$results/$name.out"
    echo "$name: ran no test (exit code $code)"
    broken+=("$name")
    return 0
  fi

  counters=$(grep -o '<Counters [^>]*>' "$trx" | head -n 1)
  total=$(counter "$counters" total)
  executed=$(counter "$counters" executed)
  project_passed=$(counter "$counters" passed)
  passed=$((passed + project_passed))
  failed=$((failed + executed - project_passed))
  skipped=$((skipped + total - executed))
  printf '%-32s %5d passed %3d failed %3d skipped  %4d s\n' "$name" "$project_passed" "$((executed - project_passed))" "$((total - executed))" "$took"
  grep -E '^\s+(Skipped|\[SKIP\])|\[SKIP\]' "$results/$name.out" | sed 's/^ */  /' | sort -u || true
  if ((executed - project_passed > 0 || code != 0)); then
    grep -vE '^\s*$|^Test run for|^A total of|^Starting test|^Results File' "$results/$name.out" | tail -n 120
    broken+=("$name")
  elif ((total == 0 && ${#filter[@]} == 0)); then
    broken+=("$name")
  fi
}

# Prints the slowest tests, so that somebody notices when the run gets longer.
tell_slowest() {
  grep -ho '<UnitTestResult [^>]*>' "$results"/*.trx 2>/dev/null |
    sed -nE 's/.* testName="([^"]*)".* duration="([0-9:]+)\.([0-9])[^"]*".*/\2.\3  \1/p' | sort -r | sed -n 1,10p
}

# Nearly all processes of the tests are short. The runtime would spend a third of the time on optimizing code that hardly runs any more, so it waits until a
# method has been called this often (hexadecimal), and does not profile it first.
export DOTNET_TC_CallCountThreshold=${DOTNET_TC_CallCountThreshold:-7FFF} DOTNET_TieredPGO=${DOTNET_TieredPGO:-0}

check_words
require_dotnet
cd "$REPO"
rm -rf "$results"
mkdir -p "$results"
if [[ -n ${STRICT:-} ]]; then
  echo "Checking the format …"
  check_format || broken+=("the format")
fi
if $build; then
  echo "Building ($configuration${STRICT:+, warnings are errors}) …"
  if ! with_build_lock dotnet_build RaftStore.sln -c "$configuration" ${STRICT:+-p:Strict=true} >"$results/build.out" 2>&1; then
    cat "$results/build.out"
    die 1 "The build failed; no test was run."
  fi
fi

# The tests of the cluster scripts would build this themselves, and wait while the mutants are built.
if is_wanted RaftStore.Cluster.Tests; then ensure_product_built; fi
run_projects < <(all_projects)

echo "Slowest tests:"
tell_slowest
if ((${#broken[@]} > 0)); then
  echo "Failed: ${broken[*]} (output and results under ${results#"$REPO"/}/)"
fi

echo "$passed passed, $failed failed, $skipped skipped"
((failed == 0 && ${#broken[@]} == 0 && passed > 0))

# shellcheck shell=bash
# Shared by the other scripts; not run by itself. Sets REPO, and builds the
# product only if a source changed. Must also run on macOS: bash 3.2, BSD tools.

REPO=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd -P)
BUILD_DIR="$REPO/.build"
TEST_RESULTS="$BUILD_DIR/test-results"
export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1 DOTNET_SKIP_FIRST_TIME_EXPERIENCE=1

# WRAPPER_FAILED: the wrapper itself failed. Neither kvctl nor raftstore uses that code.
readonly USAGE=2 WRAPPER_FAILED=125

say() { printf '%s\n' "$*" >&2; }

die() {
  local code=$1
  shift
  say "$*"
  exit "$code"
}

# Prints the comment at the top of the script that was started.
usage() { sed -n '2,/^[^#]/s/^# \{0,1\}//p' "$0"; }

# Prints the usage and ends the script, if one of these arguments asks for help.
answer_help() {
  local argument
  for argument; do
    if [[ $argument == -h || $argument == --help ]]; then
      usage
      exit 0
    fi
  done
}

# Ends the script if verb $1 got more than $2 arguments ($3...).
refuse_extra() {
  local name=$1 most=$2 takes=("no arguments" "one argument" "two arguments" "three arguments" "four arguments")
  shift 2
  (($# <= most)) || die "$USAGE" "$name takes ${takes[most]}: leave out '${*:most + 1}'."
}

require_dotnet() {
  command -v dotnet >/dev/null 2>&1 ||
    die "$WRAPPER_FAILED" "dotnet is not on the PATH: install the .NET 11 SDK (https://dotnet.microsoft.com/download), then run this again."
}

# Makes sure that Debian packages are installed. Only root gets them installed; others are told what is missing.
require_packages() {
  local package missing=()
  command -v apt-get >/dev/null 2>&1 || die 1 "This needs Debian, with the packages: $*."
  for package; do
    [[ $(dpkg-query -W -f '${db:Status-Status}' "$package" 2>/dev/null) == installed ]] || missing+=("$package")
  done
  ((${#missing[@]} > 0)) || return 0
  ((EUID == 0)) || die 1 "Some tools are missing: sudo apt-get install ${missing[*]}"
  say "Installing ${missing[*]} …"
  apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}" >/dev/null
}

# Writes Debian to directory $1, unless that exists. DEBIAN names the release, and the other arguments are options of mmdebstrap.
bootstrap_debian() {
  [[ ! -d $1 ]] || return 0
  require_packages mmdebstrap debian-archive-keyring
  say "Downloading Debian ${DEBIAN:-bookworm} into $1 …"
  rm -rf "$1.tmp"
  mkdir -p "${1%/*}"
  mmdebstrap --quiet "${@:2}" "${DEBIAN:-bookworm}" "$1.tmp" && mv "$1.tmp" "$1"
}

# This machine's architecture, as .NET names it.
host_arch() { if [[ $(uname -m) =~ ^(aarch64|arm64)$ ]]; then echo arm64; else echo x64; fi; }

# The directory of the native programs for architecture $1.
native_dir() { if [[ $1 == "$(host_arch)" ]]; then echo "$BUILD_DIR/native"; else echo "$BUILD_DIR/native-$1"; fi; }

# Builds quietly. The compiler takes a third less time if the runtime does not profile it.
dotnet_build() { DOTNET_TieredPGO=0 DOTNET_EnableWriteXorExecute=0 dotnet build -v "${BUILD_VERBOSITY:-quiet}" -nologo "$@"; }

# Prints the failed tests of a TRX file, each with the start of its message and its first source line. CI systems often show only the end of a log.
print_failed_tests() {
  awk '
    /<UnitTestResult / { failed = /outcome="Failed"/; left = located = 0 }
    !failed { next }
    /<UnitTestResult / { sub(/.* testName="/, ""); sub(/".*/, ""); print "FAILED " $0; next }
    sub(/.*<Message>/, "") { left = 10 }
    left > 0 { left = sub(/<\/Message>.*/, "") ? 0 : left - 1; print "    " substr($0, 1, 300); next }
    !located && match($0, /[^\/]*Tests\.cs:line [0-9]+/) { located = 1; print "    at " substr($0, RSTART, RLENGTH) }
    /<\/UnitTestResult>/ { failed = 0 }
  ' "$1" | sed 's/&lt;/</g; s/&gt;/>/g; s/&quot;/"/g; s/&amp;/\&/g'
}

# Prints how many tests of these TRX files passed, failed and were skipped. A missing file has no tests.
count_tests() {
  { cat "$@" 2>/dev/null || true; } | awk -F '"' '
    /<Counters total=/ { total += $2; executed += $4; passed += $6 }
    END { print passed + 0, executed - passed, total - executed }'
}

# Prints where the time of the tests in TRX file $1 went. Tests run in parallel, so the seconds add up to more than the run.
print_slowest_classes() {
  echo "The slowest classes, in seconds:"
  sed -nE 's/.*<UnitTestResult .* testName="([^"(]*)\.[^".(]*[("].* duration="([0-9:.]+)".*/\1 \2/p' "$1" |
    awk '{ split($2, time, ":"); seconds[$1] += 3600 * time[1] + 60 * time[2] + time[3] }
      END { for (class in seconds) printf "%6d  %s\n", seconds[class], class }' | sort -rn | sed -n 1,10p
}

# Runs "dotnet test" on the solution with these options, and prints the total last. Fails if a test failed, a test process
# crashed, or no test passed. Without a filter, it also fails if a project ran no test.
test_with_total() {
  local trx=$TEST_RESULTS/tests.trx code=0 project passed failed skipped
  require_dotnet
  rm -rf "$TEST_RESULTS"
  mkdir -p "$TEST_RESULTS"
  (cd "$REPO" && dotnet test "$@" --logger "trx;LogFileName=tests.trx" --results-directory "$TEST_RESULTS") || code=1
  touch "$trx"
  for project in "$REPO"/tests/*.Tests; do
    if [[ $* != *--filter* ]] && ! grep -qF "/${project##*/}.dll\"" "$trx"; then
      echo "${project##*/} ran no test."
      code=1
    fi
  done

  read -r passed failed skipped < <(count_tests "$trx")
  sed -nE '/outcome="NotExecuted"/,/<\/UnitTestResult>/s/.*<Message>([^<]*).*/skipped: \1/p' "$trx" | sort | uniq -c
  print_slowest_classes "$trx"
  print_failed_tests "$trx"
  ((code == 0 || failed > 0)) || echo "The run failed, although no test did: see the output above."
  echo "$passed passed, $failed failed, $skipped skipped"
  ((code == 0 && passed > 0 && failed == 0))
}

# Fails, and says what to do, if a source file is not formatted. CSharpier would follow the links of the systems in .build for ever.
check_format() (
  cd "$REPO" || return 1
  dotnet tool restore --verbosity quiet >/dev/null || return 1
  if ! dotnet csharpier check src tests bench samples; then
    say "The format is wrong: run 'dotnet csharpier format src tests bench samples'."
    return 1
  fi
)

# Builds everything with the analyzers. The caller exports Strict=true, or a later build would compile everything again.
build_strictly() { dotnet_build "$REPO/RaftStore.sln" -clp:NoSummary -p:RestoreLockedMode=true; }

# A checksum of the names, sizes and modification times of all sources, so a removed file changes it too.
source_fingerprint() {
  local print=(-printf '%p %s %T@\n')
  [[ $OSTYPE != darwin* ]] || print=(-exec /usr/bin/stat -f '%N %z %Fm' {} +)
  find "$REPO/src" "$REPO/Directory.Build.props" "$REPO/Directory.Packages.props" "$REPO/global.json" "$REPO/RaftStore.Product.slnf" \
    \( -name bin -o -name obj \) -prune -o -type f "${print[@]}" | cksum
}

has_build() { [[ -r $BUILD_DIR/current/sources.cksum ]]; }

build_is_current() { has_build && [[ $(<"$BUILD_DIR/current/sources.cksum") == "$1" ]]; }

# Prints the resolved directory of the current build. A later build does not change what is in it.
current_build() { (cd "$BUILD_DIR/current" && pwd -P); }

# Runs a command under a lock that ends with this process. Without flock, a directory is the lock, and the pid in it shows
# whether its owner is still alive.
with_build_lock() {
  local waiting="Waiting for another build in this checkout …"
  mkdir -p "$BUILD_DIR"
  if command -v flock >/dev/null 2>&1; then
    # A build leaves helper processes behind for the next one. They must not inherit the lock.
    (
      flock -n 9 || { say "$waiting" && flock 9; }
      "$@" 9>&-
    ) 9>"$BUILD_DIR/lock"
    return
  fi

  local owner
  until mkdir "$BUILD_DIR/lock.d" 2>/dev/null; do
    owner=$(cat "$BUILD_DIR/lock.d/pid" 2>/dev/null || true)
    if [[ -n $owner ]] && ! kill -0 "$owner" 2>/dev/null; then
      rm -rf "$BUILD_DIR/lock.d"
    else
      [[ -z $waiting ]] || say "$waiting"
      waiting=
      sleep 0.2
    fi
  done
  echo "$$" >"$BUILD_DIR/lock.d/pid"
  local code=0
  ("$@") || code=$?
  rm -rf "$BUILD_DIR/lock.d"
  return "$code"
}

# Runs a build whose output matters only if it fails: even a quiet one ends with a summary. Needs the lock.
quietly() {
  "$@" >"$BUILD_DIR/tool.log" 2>&1 && return 0
  cat "$BUILD_DIR/tool.log" >&2
  return 1
}

# Reports how far the build with log $1 is. A terminal gets one line that changes; a pipe gets a line every 10 s.
# A background job ignores Ctrl-C, so this one ends when the script does.
report_progress() {
  local started=$SECONDS due=2 state
  while sleep 0.5 && kill -0 "$$" 2>/dev/null; do
    [[ -t 2 ]] || ((SECONDS - started >= due)) || continue
    due=$((due + 10))
    state=$(awk '
      /^ +(Restored|All projects are up-to-date)/ { restored = 1 }
      $2 == "->" && !seen[$1]++ { count++; last = $1 }
      END { print count ? "projects compiled: " count " (last: " last ")" : restored ? "compiling" : "restoring packages" }' "$1")
    if [[ -t 2 ]]; then
      printf '\r\033[K%4d s  %s' $((SECONDS - started)) "$state"
    else
      printf '%4d s  %s\n' $((SECONDS - started)) "$state"
    fi
  done
}

# Runs dotnet_build with the arguments $2..., writes its output to file $1, and reports its progress.
build_with_progress() {
  local code=0 reporter
  : >"$1"
  report_progress "$1" >&2 &
  reporter=$!
  BUILD_VERBOSITY=minimal dotnet_build "${@:2}" >"$1" 2>&1 || code=$?
  { kill "$reporter" && wait "$reporter"; } 2>/dev/null || true
  [[ ! -t 2 ]] || printf '\r\033[K' >&2
  return "$code"
}

# Builds into a new directory and then points "current" at it, so that nodes running from an earlier build keep the files
# that they may still load.
build_product_locked() {
  local fingerprint generation log="$BUILD_DIR/build.log" started=$SECONDS
  fingerprint=$(source_fingerprint)
  if build_is_current "$fingerprint"; then
    return 0
  fi

  if [[ -e $BUILD_DIR/current ]]; then
    say "Building RaftStore again, because its sources changed …"
  else
    say "Building RaftStore. Once its packages are downloaded, this takes about a minute on two cores …"
  fi
  if ! build_with_progress "$log" "$REPO/RaftStore.Product.slnf" -c Release -clp:NoSummary; then
    cat "$log" >&2
    die "$WRAPPER_FAILED" "The build failed; its output is above and in $log."
  fi

  generation=$(date +%Y%m%d-%H%M%S)-$$
  mkdir -p "$BUILD_DIR/$generation"
  cp -R "$REPO/src/raftstore/bin/Release/net11.0" "$BUILD_DIR/$generation/raftstore"
  cp -R "$REPO/src/kvctl/bin/Release/net11.0" "$BUILD_DIR/$generation/kvctl"
  printf '%s' "$fingerprint" >"$BUILD_DIR/$generation/sources.cksum"
  ln -sfn "$generation" "$BUILD_DIR/current"
  remove_old_builds
  say "Built in $((SECONDS - started)) s."
}

# Keeps the three newest builds, and older ones that are still in use.
remove_old_builds() {
  local builds=("$BUILD_DIR"/20*-*-*/) commands i
  commands=$(ps -A -ww -o args= 2>/dev/null || cat /proc/[0-9]*/cmdline 2>/dev/null | tr '\0' ' ' || true)
  for ((i = 0; i < ${#builds[@]} - 3; i++)); do
    [[ $commands == *"${builds[i]}"* ]] || rm -rf "${builds[i]}"
  done
}

# Afterwards $BUILD_DIR/current/{raftstore,kvctl} are built from the current sources.
ensure_product_built() {
  require_dotnet
  build_is_current "$(source_fingerprint)" || with_build_lock build_product_locked
}

# Replaces this process with a program of the current build. KVCTL_CHECKOUT tells "kvctl cluster" where .cluster is.
exec_product() {
  require_dotnet
  KVCTL_CHECKOUT=$REPO exec dotnet "$(current_build)/$1/$1.dll" "${@:2}"
}

base64url() { openssl base64 -A | tr '+/' '-_' | tr -d =; }

# jwks_of KEY: prints the public part of an RSA key file as a JSON Web Key Set.
jwks_of() {
  local escaped
  escaped=$(openssl rsa -in "$1" -noout -modulus | sed 's/.*=//; s/../\\x&/g')
  printf '{"keys":[{"kty":"RSA","e":"AQAB","n":"%s"}]}' "$(printf '%b' "$escaped" | base64url)"
}

# sign_jwt KEY SUBJECT [CLAIMS]: prints a JWT of the issuer "local" for the audience "raftstore". CLAIMS begins with a comma.
sign_jwt() {
  local signed
  signed=$(printf '{"alg":"RS256"}' | base64url).$(printf '{"iss":"local","aud":"raftstore","sub":"%s","exp":9999999999%s}' "$2" "${3:-}" | base64url)
  printf '%s.%s' "$signed" "$(printf %s "$signed" | openssl dgst -sha256 -sign "$1" | base64url)"
}

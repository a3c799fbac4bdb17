#!/usr/bin/env bash
# Publishes raftstore and kvctl as native code (AOT) into .build/native, and
# checks them: it starts a node, puts a key and gets it. Any warning of the
# compilers is an error. Needs clang or gcc, and takes several minutes.
#
#   scripts/native.sh [--no-build] [arm64]
#
#   --no-build   only checks the programs that are already there
#   arm64        on x64 Debian: cross-compiles into .build/native-arm64, and
#                runs the check under qemu
#
# PORT=N uses the ports N and N+1; the default is 7480.
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

build=true arch=$(host_arch)
for argument; do
  case $argument in
    --no-build) build=false ;;
    arm64 | "$(host_arch)") arch=$argument ;;
    -h | --help) usage && exit 0 ;;
    *) die "$USAGE" "Unknown option '$argument'; see scripts/native.sh --help." ;;
  esac
done

out=$(native_dir "$arch")
port=${PORT:-7480}
[[ $port =~ ^[1-9][0-9]{0,4}$ && $port -le 65534 ]] || die "$USAGE" "PORT=$port is not a number from 1 to 65534."

target=(--use-current-runtime) runner=(env)
if [[ $arch != "$(host_arch)" ]]; then
  require_packages clang gcc-aarch64-linux-gnu libc6-dev-arm64-cross qemu-user
  # The programs load OpenSSL at run time, and the cross compiler's libraries do not include it.
  bootstrap_debian "$BUILD_DIR/tools/arm64" --mode=chrootless --variant=extract --architectures=arm64 --include=libc6,libssl3
  target=(--runtime linux-arm64 -p:ObjCopyName=aarch64-linux-gnu-objcopy) runner=(qemu-aarch64 -L "$BUILD_DIR/tools/arm64")
fi

publish() {
  local program log=$BUILD_DIR/native.log
  # An incremental build would not repeat the native compiler's warnings.
  rm -rf "$out" "$REPO"/src/{raftstore,kvctl}/obj/Release/*/*/native
  for program in raftstore kvctl; do
    say "Publishing $program for $arch …"
    # The native compiler's packages depend on the platform, so they stay out of the lock files in git.
    if ! dotnet publish "$REPO/src/$program" -c Release "${target[@]}" -p:PublishAot=true \
      -p:NuGetLockFilePath=obj/native.lock.json -p:RestoreLockedMode=false -o "$out" -nologo -v minimal >"$log" 2>&1 ||
      grep -qE 'warning( [A-Z]+[0-9]+)? ?:|will always throw' "$log"; then
      cat "$log" >&2
      die 1 "$program was not published without warnings; the output is above and in $log."
    fi
  done
}

if $build; then
  require_dotnet
  with_build_lock publish
fi
[[ -x $out/raftstore && -x $out/kvctl ]] || die 1 "$out does not hold both programs: run scripts/native.sh without --no-build."

# The put must not go to somebody else's node.
if (exec 3<>"/dev/tcp/127.0.0.1/$port") 2>/dev/null; then die 1 "Port $port is in use: set PORT to another."; fi

work=$(mktemp -d)
"${runner[@]}" "$out/raftstore" --data "$work/data" --listen "http://127.0.0.1:$port" --peer-listen "127.0.0.1:$((port + 1))" >"$work/log" 2>&1 &
pid=$!
trap '[[ -z $pid ]] || { kill -KILL "$pid" && wait "$pid"; } 2>/dev/null || true; rm -rf "$work"' EXIT

kvctl() { "${runner[@]}" "$out/kvctl" --endpoints "http://127.0.0.1:$port" "$@"; }
fail() { die 1 "$1 The node's log:"$'\n'"$(<"$work/log")"; }

tries=0
until kvctl list --count >/dev/null 2>&1; do
  kill -0 "$pid" 2>/dev/null || fail "The node did not start."
  ((++tries < 100)) || fail "The node did not become ready."
  sleep 0.2
done
kvctl put greeting hello >/dev/null || fail "The put failed."
[[ $(kvctl get greeting) == hello ]] || fail "The get did not return what was put."
kill "$pid"
wait "$pid" || fail "The node did not shut down cleanly."
pid=
echo "The native programs work: $out/raftstore and $out/kvctl"

#!/usr/bin/env bash
# strace 6.1 (Debian 12): with --seccomp-bpf, "-e inject=CALL:signal=SIG" sends
# no signal, and prints no warning. "error=" still works. So the option that
# makes a crash-point test fast also makes it pass without a single crash.
#
# Seen: "plain: signal" and "seccomp: no signal", with no other output.
# Needs Debian 12's apt-get; STRACE=PATH tries another.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
if [[ -z ${STRACE:-} ]]; then
  apt-get download -qq -o APT::Sandbox::User=root strace=6.1-0.1 libunwind8=1.6.2-3
  for package in ./*.deb; do dpkg-deb --extract "$package" debs; done
  STRACE=$work/debs/usr/bin/strace LD_LIBRARY_PATH=$(echo "$work"/debs/usr/lib/*-linux-gnu)
  export LD_LIBRARY_PATH
fi
"$STRACE" -V | sed -n 1p

# The shell's "cd" calls chdir, and the shell reports whether the signal arrived.
run() {
  "$STRACE" "$@" -f -q -o /dev/null -e trace=chdir -e inject=chdir:signal=SIGUSR1 \
    sh -c 'trap "echo signal; exit" USR1; cd /; echo no signal' 2>&1
}
seen="plain: $(run)"$'\n'"seccomp: $(run --seccomp-bpf)"
echo "$seen"
[[ $seen == $'plain: signal\nseccomp: no signal' ]]

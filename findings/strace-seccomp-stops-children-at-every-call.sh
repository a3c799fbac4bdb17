#!/usr/bin/env bash
# strace 6.1 (Debian 12): "-f --seccomp-bpf" should stop a program only at the
# traced calls. But a new process or thread stops at every call until it has
# made a traced one. So a delay for fdatasync slows down the threads that never
# sync. It helps to also trace a call that all make first: set_robust_list.
#
# Seen: "fdatasync: stopped", and "fdatasync,set_robust_list: not stopped".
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

# A subshell calls chdir 500 times. Every stop is a voluntary context switch.
cat >child.sh <<'END'
(
  for _ in {1..500}; do cd /; done
  awk '/^voluntary/ { print ($2 >= 500 ? "stopped" : "not stopped") }' "/proc/$BASHPID/status"
  true
)
END
run() { echo "$1: $("$STRACE" -f --seccomp-bpf -qq -o /dev/null -e "trace=$1" bash child.sh)"; }
seen=$(run fdatasync && run fdatasync,set_robust_list)
echo "$seen"
[[ $seen == $'fdatasync: stopped\nfdatasync,set_robust_list: not stopped' ]]

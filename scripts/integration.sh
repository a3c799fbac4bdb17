#!/usr/bin/env bash
# Runs the slow tier of the tests; "dotnet test" is the quick one. It installs
# the programs that a suite needs.
# A suite that fails does not stop the others, and a table of results comes last.
#
#   scripts/integration.sh [SUITE...]
#   scripts/integration.sh --release [--soak] [--resume]
#
# --release checks a release, and publishes nothing. It builds every artifact,
# and runs the default suites on the programs from the Debian package. A skipped
# suite counts as failed. It needs root and Debian 12, and takes hours on two
# cores. To save time, three suites run in the background, and their output
# comes just before the table.
#
#   --soak     adds the suites that run only if named, which take three hours
#   --resume   leaves out the suites that the last check passed on this commit
#
# After a change, run the suites of its folder (src/RaftStore.NAME is NAME):
#
#   Raft, Storage, Kv, Node    Simulator Mutants Native Extended Upgrade Wine
#   Cluster                    Simulator Mutants Processes Native Pods Failover
#   Services, Server, Etcd     Simulator Mutants Processes Native Extended
#                              Differential Kubernetes Vault Issuers Monitoring
#                              Conversations Hostile Consumers
#   Server/ui                  Dashboard
#   Backup                     Simulator Backups
#   Verification               Simulator Extended
#   Client, Contracts, and
#   the other libraries        Simulator Processes Extended Packages Analyzers
#   kvctl, raftstore           Processes Native Extended Packages Wine
#   scripts                    Processes Extended
#   deploy                     Processes Release Install Helm Monitoring
#   docs                       Processes Extended Site, and any suite below that
#                              follows the page
#   tests, bench, samples      Analyzers, and the suite of a changed test
#
# The suites:
#
#   Processes     the tests that start our programs and scripts, among them the
#                 README, most guides, and lintian on the Debian package
#   Analyzers     a strict build of everything, with all analyzers
#   Simulator     SEEDS=N (2000) runs, which must reach every coverage point
#   Mutants       every known bug must be noticed (scripts/mutants.sh)
#   Release       scripts/package.sh builds a release into dist/
#   Install       follows docs/install-on-debian.md with the package in dist/, on
#                 three Debian systems with systemd; needs root
#   Native        the tests of whole clusters, on the native build
#   Extended      the extended tests (tests/README.md), on the native build
#   Backups       backups to MinIO, SeaweedFS, Garage and rclone, from
#                 conda-forge: restores, TLS, versioning, Object Lock, web
#                 identity, and targets that hang, die or fill up
#   Consumers     RabbitMQ, MinIO, Ansible and Nextcloud's signaling server, while
#                 the store loses its leader and restarts
#   Conversations clients stall and leave around the timeouts of three nodes
#                 with TLS, for CONVERSATION_SECONDS=N (1800) from SEED=N; needs
#                 the native build and half an hour, so it runs only if named
#   Costs         searches for requests that take more than their meter says, for
#                 SEARCH_SECONDS=N (300) from SEED=N; SCENARIO=TEXT repeats one;
#                 needs the native build, so it runs only if named
#   Dashboard     the pages in Chromium and Firefox; SCREENSHOTS=DIR saves them
#   Differential  random calls to etcd and to RaftStore must get equal responses;
#                 SEED=N and SEQUENCES=N choose them. Follows docs/from-etcd.md
#                 and docs/size-and-share-a-cluster.md
#   Failover      leaders die or freeze, proxies restart, and links are reset
#                 under CPU overload; OVERLOAD_SECONDS=N says for how long (60)
#   Fleet         a node restarts under AGENTS=N (600) clients with mutual TLS,
#                 and none may lose its lease of LEASE_SECONDS=N (10, or more on
#                 a slow machine); as root, a full node of 1 GiB must also take
#                 1,500 clients; needs the native build and an idle machine, so
#                 it runs only if named
#   Helm          installs the chart, and runs its pods in network namespaces;
#                 needs root
#   Hostile       hostile clients against three nearly full nodes in cgroups of
#                 512 MiB, for HOSTILE_SECONDS=N (1800); floods of streams against
#                 the smallest node, for FLOOD_SECONDS=N (15) each; costly writes
#                 on half a core, for COSTLY_SECONDS=N (300); the largest writes
#                 on the smallest nodes, for LARGE_SECONDS=N (300) each; needs
#                 root, the native build and an idle machine, so it runs only if
#                 named
#   Issuers       the tokens of kube-apiserver, Vault and oidc-provider, while
#                 their keys rotate; single sign-on in Chromium
#   Kubernetes    kubeadm's checks, kube-apiserver and the controller manager;
#                 objects and users move from etcd and back in snapshot files
#   Packages      packs the libraries and kvctl, builds programs from the packages
#                 alone, and runs the sample with Aspire; builds
#                 the programs for macOS
#   Pods          nodes in network namespaces: DNS names, IPv4 and IPv6,
#                 certificates, nginx and HAProxy; needs root
#   Monitoring    Prometheus scrapes a cluster, and runs our alerts and queries;
#                 traces arrive over OTLP; HEALTHY_SECONDS=N (60) of healthy
#                 load must raise no check
#   Site          scripts/docs.sh builds the documentation into dist/site
#   Stability     floods, CPU limits, distance, slow disks, snapshots and pauses
#                 may each cost one election in STABILITY_SECONDS=N (600); needs
#                 the native build and an hour, so it runs only if named
#   Upgrade       rolling upgrades and the way back: from the last release, and to
#                 a next version that only this suite builds
#   Vault         Vault moves its storage from Consul, and fails over
#   Wine          the .NET runtime for Windows runs kvctl, a cluster and the
#                 core's tests under Wine; needs root
#   Zones         real delay between network namespaces: slow leaders, zones,
#                 what distance costs, and ten minutes of overload
#                 (OVERLOAD_SECONDS=N); needs root and an idle machine, so it
#                 runs only if named
#
# Programs on the PATH are used first. Kubernetes and Helm come from conda-forge,
# which needs micromamba, and etcd and Prometheus from Debian unstable; all go
# into .build/tools. As root on Debian, apt-get installs the small tools.
# A test whose program is still missing is skipped, and says so.
# RAFTSTORE=PATH and KVCTL=PATH name the programs that the tests start. Otherwise
# the suites that need the native build share one, which scripts/native.sh makes.
# The reports (TRX) stay in .build/integration.
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

# dotnet handles Ctrl-C and exits normally, so bash would go on.
trap 'exit 130' INT

# A suite's name, whether it runs by default or only if named, who may run it, and its steps. Each step is a function below.
readonly SUITES='
Simulator     default  anyone  run_simulator
Release       default  anyone  build_release
Backups       default  anyone  need_s3 test_suite
Install       default  root    need_release need_debian_image test_suite
Processes     default  anyone  need_package_tools need_script_copy test_processes
Native        default  anyone  need_native need_script_copy test_clusters
Extended      default  anyone  need_native need_extended_tools test_extended
Dashboard     default  anyone  need_chromium need_firefox need_strace test_suite
Helm          default  root    need_etcd need_kubernetes need_helm need_pod_tools test_suite
Differential  default  anyone  need_etcd test_suite
Kubernetes    default  anyone  need_etcd need_kubernetes test_suite
Consumers     default  anyone  need_consumers test_suite
Pods          default  root    need_etcd need_pod_tools test_suite
Vault         default  anyone  need_vault test_suite
Issuers       default  anyone  need_etcd need_kubernetes need_vault need_oidc_provider need_chromium test_suite
Upgrade       default  anyone  need_last_release need_next_version need_nuget_packages test_suite
Monitoring    default  anyone  need_prometheus test_suite
Failover      default  anyone  need_etcd test_suite
Packages      default  anyone  need_nuget_packages need_dnx test_suite
Site          default  anyone  build_site
Wine          default  root    need_wine need_windows_kvctl test_suite
Mutants       default  anyone  run_mutants
Analyzers     default  anyone  run_analyzers
Conversations named    anyone  need_native test_suite
Costs         named    anyone  need_native test_suite
Fleet         named    anyone  need_native test_suite
Hostile       named    root    need_native test_suite
Stability     named    anyone  need_native test_suite
Zones         named    root    need_wirefilter test_suite'

# These run beside the other suites of a release check. The simulator takes only the CPU time that is left over, and the others mostly wait.
readonly BACKGROUND_SUITES='Simulator|Dashboard|Kubernetes'

readonly KUBERNETES_VERSION=1.34.3 HELM_VERSION=4.2.0 LAST_RELEASE_COMMIT=401e0f87e2516a311640c8814ecff261b6af2f76
tools=$BUILD_DIR/tools results=$BUILD_DIR/integration
export PATH=$PATH:/usr/sbin

# True if all these programs are on the PATH.
has() {
  local program
  for program; do command -v "$program" >/dev/null || return 1; done
}

# True if this run wrote the file.
is_fresh() { [[ $1 -nt $results/started ]]; }

# from_debian PROGRAM:PACKAGE...: installs the packages of the programs that are missing.
from_debian() {
  local pair missing=()
  for pair; do has "${pair%:*}" || missing+=("${pair#*:}"); done
  ((${#missing[@]} == 0)) || require_packages "${missing[@]}"
}

# from_conda DIRECTORY 'PROGRAM...' PACKAGE...: installs the packages if one of the programs is missing.
from_conda() {
  local programs
  read -r -a programs <<<"$2"
  PATH=$PATH:$tools/$1/bin
  ! has "${programs[@]}" || return 0
  has micromamba || die 1 "Install micromamba (https://mamba.readthedocs.io), or put these on the PATH: $2."
  say "Installing $2 …"
  micromamba create -q -y -p "$tools/$1" -c conda-forge "${@:3}"
}

# unpack_unstable DIRECTORY PACKAGE...: uses a separate state for apt, so the system stays as it is.
unpack_unstable() {
  local target=$1 packages=("${@:2}") state=$tools/apt keys=/usr/share/keyrings/debian-archive-keyring.gpg mirror package
  has apt-get && [[ -r $keys ]] || return 1
  # shellcheck disable=SC2016
  mirror=$(apt-get indextargets --no-release-info --format '$(REPO_URI)' | grep -v security | sed -n 1p)
  mkdir -p "$state/lists/partial" "$state/sources" "$target"
  echo "deb [signed-by=$keys] $mirror unstable main" >"$state/sources/debian.list"
  set -- -qq -o Dir::Etc::SourceList=/dev/null -o "Dir::Etc::SourceParts=$state/sources" -o "Dir::State::Lists=$state/lists" -o "Dir::Cache=$state" \
    -o Dir::State::Status=/dev/null -o APT::Sandbox::User=root
  apt-get "$@" update && (cd "$state" && apt-get "$@" download "${packages[@]}") || return 1
  for package in "$state"/*.deb; do dpkg-deb --extract "$package" "$target"; done
  rm -r "$state"
  hash -r
}

has_current_etcd() { [[ $(etcd --version 2>/dev/null) =~ Version:\ 3\.([0-9]+) ]] && ((BASH_REMATCH[1] >= 5)); }

need_etcd() {
  PATH=$tools/etcd/usr/bin:$PATH
  if ! has_current_etcd; then
    say "Installing etcd …"
    { unpack_unstable "$tools/etcd" etcd-server etcd-client && has_current_etcd; } ||
      die 1 "Install etcd 3.5 or later (https://etcd.io/docs/latest/install/), and put it on the PATH."
  fi
  etcd --version | sed -n 1p
}

need_prometheus() {
  PATH=$PATH:$tools/prometheus/usr/bin
  ! has prometheus promtool || return 0
  say "Installing Prometheus …"
  unpack_unstable "$tools/prometheus" prometheus promtool || die 1 "Install Prometheus (https://prometheus.io/download/), and put it on the PATH."
}

need_kubernetes() {
  from_conda kubernetes 'kubeadm kube-apiserver kube-controller-manager' "kubernetes-server=$KUBERNETES_VERSION" "kubernetes-node=$KUBERNETES_VERSION"
}

need_helm() { from_conda helm 'helm kubectl' "kubernetes-helm=$HELM_VERSION" "kubernetes-client=$KUBERNETES_VERSION"; }
need_s3() { from_conda s3 'minio weed garage rclone' minio-server=2025.01.20.14.49.07 seaweedfs=4.18 garage=2.2.0 rclone=1.73.3; }
need_vault() { from_conda vault 'vault consul' vault=2.0.1 consul=1.7.3; }
need_chromium() { has chromium || require_packages chromium fonts-inter; }
need_firefox() { has firefox-esr || require_packages firefox-esr; }
need_strace() { from_debian strace:strace; }
need_pod_tools() {
  from_debian ip:iproute2 nft:nftables curl:curl openssl:openssl nginx:nginx haproxy:haproxy
  require_packages libnginx-mod-stream
}

need_wirefilter() { from_debian ip:iproute2 nft:nftables wirefilter:vde2; }

need_consumers() {
  from_conda consumers 'rabbitmq-server minio mc' rabbitmq-server=4.2.5 minio-server=2025.01.20.14.49.07 minio-client
  require_packages ansible python3-etcd3
  PATH=$PATH:$tools/signaling/usr/bin
  has nextcloud-spreed-signaling-server || unpack_unstable "$tools/signaling" nextcloud-spreed-signaling
}

# Writes the command $1, which runs the program $2 of Debian 13's Wine with that system's libraries.
write_wine_command() {
  mkdir -p "$tools/wine-commands"
  cat >"$tools/wine-commands/$1" <<EOF
#!/bin/sh
exec unshare --mount sh -c 'mount --bind "$tools/wine-debian/usr" /usr && exec "\$@"' sh /usr/lib/wine/$2 "\$@"
EOF
  chmod +x "$tools/wine-commands/$1"
}

# Puts .NET for Windows into $1. The frameworks come from NuGet. They lack dotnet.exe, for which conda-forge's older one will do.
install_windows_dotnet() {
  local version=11.0.0 framework pack
  has micromamba || die 1 "Install micromamba (https://mamba.readthedocs.io)."
  say "Installing .NET for Windows …"
  micromamba create -q -y -p "$1" -c conda-forge --platform win-64 dotnet-runtime=10.0.0
  for framework in Microsoft.NETCore.App Microsoft.AspNetCore.App; do
    quietly dotnet package download "$framework.Runtime.win-x64@$version" --output "$1/packs"
    pack=$1/packs/${framework,,}.runtime.win-x64/$version/runtimes/win-x64
    mkdir -p "$1/dotnet/shared/$framework/$version"
    find "$pack" -type f -exec cp -t "$1/dotnet/shared/$framework/$version" {} +
  done
  install -D -t "$1/dotnet/host/fxr/$version" "$1/dotnet/shared/Microsoft.NETCore.App/$version/hostfxr.dll"
}

# The files of the .NET tool, and a kvctl.exe that starts them.
need_windows_kvctl() {
  export WINDOWS_KVCTL=$BUILD_DIR/windows-kvctl
  rm -rf "$WINDOWS_KVCTL"
  with_build_lock quietly dotnet publish src/kvctl --runtime win-x64 --no-self-contained --output "$WINDOWS_KVCTL"
  cp -R src/kvctl/bin/Release/net11.0/raftstore-server "$WINDOWS_KVCTL"
}

# Under Debian 12's Wine 8, .NET hangs now and then.
need_wine() {
  local runtime=$tools/windows-dotnet
  DEBIAN=trixie bootstrap_debian "$tools/wine-debian" --variant=essential --include=wine,wine64
  write_wine_command wine wine64
  write_wine_command wineserver wineserver64
  PATH=$tools/wine-commands:$PATH
  [[ -d $runtime/dotnet/host/fxr/11.0.0 ]] || install_windows_dotnet "$runtime"

  # Wine gets a directory of its own, so that the tests can end all of its processes.
  export WINEPREFIX=$tools/wine WINEDEBUG=-all WINEPATH=Z:$runtime/dotnet DOTNET_ROOT_X64=Z:$runtime/dotnet
  if [[ ! -d $WINEPREFIX ]]; then
    # On later versions of Windows, .NET hashes passwords with a function that Wine lacks.
    WINEDLLOVERRIDES=mscoree,mshtml= wine winecfg -v win7
    wineserver --wait
  fi

  # Otherwise a program that crashes would wait in the debugger.
  export WINEDLLOVERRIDES=winedbg.exe=d

  # During a garbage collection, Wine 10.0 now and then loses the upper half of a 512-bit register, which corrupts a copy in memory.
  export DOTNET_EnableAVX512=0

  # These would name programs for Linux. The suite tests the ones that the tool brings.
  unset RAFTSTORE KVCTL
}

need_oidc_provider() {
  from_debian node:nodejs npm:npm
  export OIDC_PROVIDER=$tools/oidc/node_modules/oidc-provider/lib/index.js
  [[ -f $OIDC_PROVIDER ]] || npm install --silent --no-save --prefix "$tools/oidc" oidc-provider@9.13.3
}

# Only a few tests need these, and they are skipped without them.
need_package_tools() {
  if ((EUID == 0)) && has apt-get; then require_packages build-essential debhelper jq lintian lowdown; fi
}

# Most extended tests need none of these programs, so those that cannot be installed here are left out.
need_extended_tools() {
  if ((EUID == 0)) && has apt-get; then
    from_debian strace:strace ip:iproute2 nft:nftables etcd:etcd-server etcdctl:etcd-client redis-server:redis-server shellcheck:shellcheck
    from_debian logrotate:logrotate go:golang-go
    require_packages patroni postgresql python3-etcd3
  fi
  export NODE_PATH=$tools/npm/node_modules
  if has npm && [[ ! -d $NODE_PATH/etcd3 ]]; then npm install --silent --no-save --prefix "$tools/npm" etcd3; fi
  if has micromamba; then from_conda actionlint actionlint actionlint; fi
}

need_debian_image() {
  require_packages iproute2 nftables systemd-container
  bootstrap_debian "$tools/debian" --variant=apt --include=systemd-sysv,openssh-server
}

# If this fails, the suite Install must not find an earlier release.
build_release() {
  rm -rf dist
  scripts/package.sh
}

build_site() { scripts/docs.sh; }
run_simulator() { nice -n 19 scripts/simulate.sh --seeds "${SEEDS:-2000}"; }
run_mutants() { scripts/mutants.sh; }
run_analyzers() { Strict=all with_build_lock dotnet_build RaftStore.sln -clp:NoSummary; }

# Makes the later suites test what users install.
use_packaged_programs() {
  dpkg-deb --extract dist/raftstore_*_"$(dpkg --print-architecture)".deb "$results/package"
  export RAFTSTORE=$results/package/usr/bin/raftstore KVCTL=$results/package/usr/bin/kvctl
}

need_release() { [[ -f dist/SHA256SUMS ]] || die 1 "There is no release in dist/. The suite Release builds one."; }

# Aspire's build fetches its command line with dnx, which lies beside the real dotnet.
need_dnx() { PATH=$PATH:$(dirname "$(realpath "$(command -v dotnet)")"); }

need_nuget_packages() {
  rm -rf "$BUILD_DIR/packages"
  if is_fresh dist/SHA256SUMS; then
    cp -R dist "$BUILD_DIR/packages"
  else
    with_build_lock quietly dotnet pack -p:PackageOutputPath="$BUILD_DIR/packages/nuget"
  fi
}

# This is what we ship. Also, the JIT compiler's CPU time and memory would hide what some suites measure.
need_native() {
  [[ -z ${RAFTSTORE:-} ]] || return 0
  RAFTSTORE=$(native_dir "$(host_arch)")/raftstore
  KVCTL=${KVCTL:-$(native_dir "$(host_arch)")/kvctl}
  is_fresh "$RAFTSTORE" || scripts/native.sh
  export RAFTSTORE KVCTL
}

# Builds the server of the next version into $1, from a patched copy of the sources. The copy is outside this checkout, so
# that no other build can pick it up.
build_next_version() (
  sources=$(mktemp -d)
  trap 'rm -rf "$sources"' EXIT
  tar -c --exclude=bin --exclude=obj src Directory.* global.json | tar -x -C "$sources"
  cd "$sources"
  git apply "$REPO/tests/RaftStore.Integration/Upgrade/next-version.patch"
  rm -rf "$1"
  Strict=false dotnet_build src/raftstore -c Release -o "$1" >&2
)

# Builds the server and the packages of the last release into $1. Its sources stay as they are, but it runs on today's runtime.
build_last_release() (
  sources=$(mktemp -d)
  trap 'rm -rf "$sources"' EXIT
  git archive "$LAST_RELEASE_COMMIT" | tar -x -C "$sources"
  cp global.json "$sources"
  cd "$sources"
  sed -i -E 's/(net8\.0;)?net10\.0/net11.0/g' Directory.Build.props src/*.targets src/*/*.csproj
  export Strict=false
  for library in Contracts Client Configuration DataProtection DistributedLock; do
    quietly dotnet pack "src/RaftStore.$library" -o "$1/nuget"
  done
  dotnet_build src/raftstore -c Release -o "$1" >&2
)

need_last_release() {
  export LAST_RELEASE=$BUILD_DIR/release-${LAST_RELEASE_COMMIT:0:8}
  [[ ! -f $LAST_RELEASE/raftstore.dll ]] || return 0
  say "Building the last release …"
  build_last_release "$LAST_RELEASE"
}

need_next_version() {
  say "Building the next version …"
  build_next_version "$BUILD_DIR/next-version"
  export NEXT_RAFTSTORE=$BUILD_DIR/next-version/raftstore.dll
}

run_tests() { dotnet test --nologo --logger "trx;LogFileName=$suite.trx" --results-directory "$results" "$@"; }

# The scripts keep their own copy of the programs, which is made first, so that no test waits for it.
need_script_copy() { scripts/kvctl --version; }

test_processes() { run_tests RaftStore.sln --no-build --filter 'Category=Processes&Category!=Extended'; }

# One project at a time, because some of these tests need the machine to themselves.
test_extended() { run_tests RaftStore.sln --no-build --filter Category=Extended -- RunConfiguration.MaxCpuCount=1; }

test_clusters() {
  run_tests tests/RaftStore.Server.Tests --no-build \
    --filter '(FullyQualifiedName~RaftStore.EndToEnd.Tests.|FullyQualifiedName~RaftStore.Client.Tests.)&Category!=Extended'
}

# Runs the suite's folder of RaftStore.Integration. Its tests print what they measure.
test_suite() {
  run_tests tests/RaftStore.Integration/bin/Release/net11.0/RaftStore.Integration.dll --filter "FullyQualifiedName~Integration.$suite." \
    --logger "console;verbosity=detailed" -- xUnit.ShowLiveOutput=true
}

# Runs the steps of suite $1 until one fails, and adds a row to the table. The subshell keeps their variables from other suites.
# Bash ignores "set -e" within a condition, so neither this function nor the subshell may be part of one.
run_suite() {
  local suite=$1 user steps step code started=$SECONDS result=passed passed=- failed=- skipped=- time
  read -r _ _ user steps < <(grep "^$suite " <<<"$SUITES")
  if [[ $user == root ]] && ((EUID != 0)); then
    add_row "$suite" - - - - "skipped: needs root"
    return
  fi

  say $'\n'"=== $suite ==="
  rm -f "$results/$suite.trx"
  set +e
  (
    set -e
    for step in $steps; do "$step"; done
  )
  code=$?
  set -e

  if [[ -f $results/$suite.trx ]]; then
    read -r passed failed skipped < <(count_tests "$results/$suite.trx")
    ((passed + skipped > 0)) || code=1
    ((passed > 0)) || result="skipped: no test could run"
  fi
  ((code == 0)) || result=FAILED
  printf -v time '%d:%02d' $(((SECONDS - started) / 60)) $(((SECONDS - started) % 60))
  add_row "$suite" "$passed" "$failed" "$skipped" "$time" "$result"
}

# Starts suite $1 in a process group of its own, so that all of its processes can be ended with this script.
start_in_background() {
  local steps step

  # Two installations at once would get in each other's way. If one fails here, it fails again in the suite.
  read -r _ _ _ steps < <(grep "^$1 " <<<"$SUITES")
  for step in $steps; do
    if [[ $step == need_* ]]; then ("$step") || true; fi
  done

  say "$1 runs in the background. Its output goes to $results/$1.log."
  set -m
  run_suite "$1" </dev/null >"$results/$1.log" 2>&1 &
  set +m
  background_suites+=("$1")
}

stop_background_suites() {
  local group
  for group in $(jobs -pr); do kill -- "-$group"; done
}

add_row() { printf '%-13s %7s %7s %8s %8s  %s\n' "$@" >>"$results/table.txt"; }

names=$(awk 'NF { printf " %s", $1 }' <<<"$SUITES")
answer_help "$@"
is_release=false resumes=false kinds=default
if [[ ${1:-} == --release ]]; then
  is_release=true
  for option in "${@:2}"; do
    case $option in
      --soak) kinds='default|named' ;;
      --resume) resumes=true ;;
      *) die "$USAGE" "--release takes only --soak and --resume, not '$option'." ;;
    esac
  done
  ((EUID == 0)) || die "$USAGE" "Checking a release needs root, for systemd, cgroups and network namespaces."
  set --
fi
for suite; do
  [[ "$names " == *" $suite "* ]] || die "$USAGE" "There is no suite '$suite'. There are:$names."
done
suites=("$@")
(($# > 0)) || mapfile -t suites < <(awk -v kinds="$kinds" '$2 ~ kinds { print $1 }' <<<"$SUITES")

require_dotnet
cd "$REPO"
if $resumes; then
  [[ -z $(git status --porcelain) && $(cat "$results/release" 2>/dev/null) == "$(git rev-parse HEAD)" ]] ||
    die "$USAGE" "The last run did not check a release of exactly these sources. Leave out --resume."

  # The heading and the rows of the suites that passed stay.
  sed -i -n '1p; / passed$/p' "$results/table.txt"
else
  rm -rf "$results"
  mkdir -p "$results"
  touch "$results/started"
  add_row suite passed failed skipped min:s result
  if $is_release && [[ -z $(git status --porcelain) ]]; then git rev-parse HEAD >"$results/release"; fi
fi

say "Building …"
project=tests/RaftStore.Integration
[[ ! ${suites[*]} =~ Processes|Native|Extended|Wine ]] || project=RaftStore.sln
with_build_lock dotnet_build "$project" -c Release >&2

background_suites=()
trap stop_background_suites EXIT
for suite in "${suites[@]}"; do
  if $resumes && grep -q "^$suite " "$results/table.txt"; then
    say "$suite has passed already."
  elif $is_release && [[ $suite =~ $BACKGROUND_SUITES ]]; then
    start_in_background "$suite"
  else
    run_suite "$suite"
  fi
  if $is_release && [[ $suite == Release ]]; then
    [[ -f dist/SHA256SUMS ]] || die 1 "No release was built, so there is nothing to check."
    use_packaged_programs
  fi
done

[[ -z $(jobs -pr) ]] || say "Waiting for the suites in the background …"
wait
for suite in "${background_suites[@]}"; do cat "$results/$suite.log"; done

echo
for suite in "${suites[@]}"; do [[ ! -f $results/$suite.trx ]] || print_failed_tests "$results/$suite.trx"; done
cat "$results/table.txt"
echo "This run took $((SECONDS / 60)) minutes."
for suite in "${suites[@]}"; do
  grep -q "^$suite " "$results/table.txt" || die 1 "$suite ended without a result."
done
if grep -q 'FAILED$' "$results/table.txt"; then exit 1; fi
if $is_release && grep -q 'skipped: ' "$results/table.txt"; then exit 1; fi

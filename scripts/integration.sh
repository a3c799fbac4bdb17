#!/usr/bin/env bash
# Runs RaftStore with real programs, and installs those that are missing. All
# suites together take up to an hour on two cores.
#
#   scripts/integration.sh [SUITE...]
#
#   Dashboard     the dashboard in Chromium; SCREENSHOTS=DIR saves its pages
#   Backups       backups to MinIO, SeaweedFS, Garage and rclone, from
#                 conda-forge: restores, TLS, versioning, Object Lock, web
#                 identity, and targets that hang, die or fill up
#   Cells         kvctl mirror under faults and with a million keys, and the
#                 procedures of docs/cells.md
#   Costs         searches for requests that cost more than their estimate, for
#                 SEARCH_SECONDS=N (300) from SEED=N; SCENARIO=TEXT repeats one;
#                 needs the native build, so it runs only if named
#   Differential  random calls to etcd and to RaftStore must get equal responses;
#                 SEED=N and SEQUENCES=N choose them
#   Failover      leaders die, proxies restart, and links are reset under CPU
#                 overload; OVERLOAD_SECONDS=N says for how long (60)
#   Fleet         a node restarts under AGENTS=N (600) clients with mutual TLS,
#                 and none may lose its lease of LEASE_SECONDS=N (10); needs the
#                 native build and an idle machine, so it runs only if named
#   Helm          installs the chart, and runs its pods in network namespaces;
#                 needs root
#   Hostile       hostile clients against three nearly full nodes in cgroups of
#                 512 MiB, for HOSTILE_SECONDS=N (1800); needs root, the native
#                 build and an idle machine, so it runs only if named
#   Kubernetes    kubeadm's checks, kube-apiserver and the controller manager;
#                 objects and users move from etcd and back in snapshot files
#   Packages      packs the libraries, builds programs from the packages alone,
#                 also for .NET 8, and runs the sample with Aspire
#   Pods          nodes in network namespaces: DNS names, IPv4 and IPv6,
#                 certificates, nginx and HAProxy; needs root
#   Monitoring    Prometheus scrapes a cluster, and runs our alerts and queries;
#                 traces arrive over OTLP
#   Install       follows docs/install.md on three Debian systems with systemd;
#                 needs root and scripts/package.sh, so it runs only if named
#   Upgrade       a rolling upgrade to a next version that only this suite
#                 builds, and the way back
#   Vault         Vault moves its storage from Consul, and fails over
#   Zones         real delay between network namespaces: slow leaders, zones,
#                 what distance costs, and ten minutes of overload
#                 (OVERLOAD_SECONDS=N); needs root and an idle machine, so it
#                 runs only if named
#
# Programs on the PATH are used first. Kubernetes and Helm come from conda-forge,
# which needs micromamba, and etcd and Prometheus from Debian unstable; all go
# into .build/tools. As root on Debian, apt-get installs the small tools.
# A test whose program is still missing is skipped, and says so.
# RAFTSTORE=PATH runs another build of the server in Costs, Fleet, Helm,
# Hostile, Kubernetes, Pods and Zones. For Costs, Fleet and Hostile, the default
# is to make the native build with scripts/native.sh.
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

readonly KUBERNETES_VERSION=1.34.3 HELM_VERSION=4.2.0
tools=$BUILD_DIR/tools
export PATH=$tools/etcd/usr/bin:$PATH:$tools/kubernetes/bin:$tools/helm/bin:$tools/prometheus/usr/bin:/usr/sbin

(($# > 0)) || set -- Backups Cells Dashboard Differential Failover Helm Kubernetes Monitoring Packages Pods Upgrade Vault
filter=
for suite; do
  case $suite in
    Backups | Cells | Costs | Dashboard | Differential | Failover | Fleet | Helm | Hostile | Install | Kubernetes | \
      Monitoring | Packages | Pods | Upgrade | Vault | Zones)
      filter+="|FullyQualifiedName~Integration.$suite."
      ;;
    -h | --help)
      usage
      exit 0
      ;;
    *) die "$USAGE" "There is no suite '$suite'. There are: Backups, Cells, Costs, Dashboard, Differential, Failover, Fleet, Helm, Hostile, Install," \
      "Kubernetes, Monitoring, Packages, Pods, Upgrade, Vault, Zones." ;;
  esac
done

has() { command -v "$1" >/dev/null 2>&1; }

has_current_etcd() { [[ $(etcd --version 2>/dev/null) =~ Version:\ 3\.([0-9]+) ]] && ((BASH_REMATCH[1] >= 5)); }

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

if [[ $* =~ Differential|Helm|Kubernetes|Pods ]] && ! has_current_etcd; then
  say "Installing etcd …"
  { unpack_unstable "$tools/etcd" etcd-server etcd-client && has_current_etcd; } ||
    die 1 "Install etcd 3.5 or later (https://etcd.io/docs/latest/install/), and put it on the PATH."
fi

if [[ $* == *Kubernetes* || $* == *Helm* ]] && ! { has kubeadm && has kube-apiserver && has kube-controller-manager; }; then
  has micromamba || die 1 "Install micromamba (https://mamba.readthedocs.io), or put kubeadm, kube-apiserver and kube-controller-manager on the PATH."
  say "Installing Kubernetes $KUBERNETES_VERSION …"
  micromamba create -q -y -p "$tools/kubernetes" -c conda-forge "kubernetes-server=$KUBERNETES_VERSION" "kubernetes-node=$KUBERNETES_VERSION"
fi

if [[ $* == *Monitoring* ]] && ! { has prometheus && has promtool; }; then
  say "Installing Prometheus …"
  unpack_unstable "$tools/prometheus" prometheus promtool || die 1 "Install Prometheus (https://prometheus.io/download/), and put it on the PATH."
fi

if [[ $* == *Helm* ]] && ! { has helm && has kubectl; }; then
  has micromamba || die 1 "Install micromamba (https://mamba.readthedocs.io), or put helm and kubectl on the PATH."
  say "Installing Helm $HELM_VERSION …"
  micromamba create -q -y -p "$tools/helm" -c conda-forge "kubernetes-helm=$HELM_VERSION" "kubernetes-client=$KUBERNETES_VERSION"
fi

if [[ ($* == *Pods* || $* == *Helm*) && $(id -u) == 0 ]] && has apt-get; then
  missing=()
  for pair in ip:iproute2 nft:nftables curl:curl openssl:openssl nginx:nginx haproxy:haproxy; do
    has "${pair%:*}" || missing+=("${pair#*:}")
  done
  if ((${#missing[@]} > 0)); then
    say "Installing ${missing[*]} …"
    apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}" >/dev/null
  fi
fi

if [[ $* == *Zones* && $(id -u) == 0 ]] && has apt-get && ! { has wirefilter && has ip && has nft; }; then
  say "Installing vde2 …"
  apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends vde2 iproute2 nftables >/dev/null
fi

if [[ $* == *Dashboard* ]] && ! has chromium; then
  { [[ $(id -u) == 0 ]] && has apt-get; } || die 1 "Install Chromium, and put it on the PATH as chromium."
  say "Installing Chromium …"
  apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends chromium fonts-inter >/dev/null
fi

if [[ $* == *Backups* ]]; then
  PATH=$PATH:$tools/s3/bin
  if ! { has minio && has weed && has garage && has rclone; }; then
    has micromamba || die 1 "Install micromamba (https://mamba.readthedocs.io), or put minio, SeaweedFS's weed, garage and rclone on the PATH."
    say "Installing MinIO, SeaweedFS, Garage and rclone …"
    micromamba create -q -y -p "$tools/s3" -c conda-forge minio-server=2025.01.20.14.49.07 seaweedfs=4.18 garage=2.2.0 rclone=1.73.3
  fi
fi

if [[ $* == *Vault* ]]; then
  PATH=$PATH:$tools/vault/bin
  if ! { has vault && has consul; }; then
    has micromamba || die 1 "Install micromamba (https://mamba.readthedocs.io), or put vault and consul on the PATH."
    say "Installing Vault and Consul …"
    micromamba create -q -y -p "$tools/vault" -c conda-forge vault=2.0.1 consul=1.7.3
  fi
fi

if [[ $* == *Install* ]]; then
  ((EUID == 0)) || die 1 "The suite Install needs root."
  [[ -d $REPO/dist ]] || die 1 "The suite Install tests the package in dist/: run scripts/package.sh first."
  require_packages iproute2 nftables systemd-container
  bootstrap_debian "$tools/debian" --variant=apt --include=systemd-sysv,openssh-server
fi

# Builds the server of the next version into $1, from a patched copy of the sources. The copy is outside this checkout, so
# that no other build can pick it up.
build_next_version() (
  sources=$(mktemp -d)
  trap 'rm -rf "$sources"' EXIT
  tar -c --exclude=bin --exclude=obj src Directory.* global.json | tar -x -C "$sources"
  cd "$sources"
  git apply "$REPO/tests/RaftStore.Integration/Upgrade/next-version.patch"
  rm -rf "$1"
  dotnet_build src/raftstore -c Release -o "$1" >&2
)

require_dotnet
cd "$REPO"
if [[ $* == *Upgrade* ]]; then
  say "Building the next version …"
  build_next_version "$BUILD_DIR/next-version"
  export NEXT_RAFTSTORE=$BUILD_DIR/next-version/raftstore.dll
fi

if [[ $* == *Packages* ]]; then
  rm -rf "$BUILD_DIR/packages"
  DIST=$BUILD_DIR/packages scripts/package.sh --libraries >/dev/null
fi

# The JIT compiler's CPU time and memory would hide what these suites measure.
if [[ $* =~ Costs|Fleet|Hostile && -z ${RAFTSTORE:-} ]]; then
  scripts/native.sh
  RAFTSTORE=$(native_dir "$(host_arch)")/raftstore
  export RAFTSTORE
fi

say "Building …"
with_build_lock dotnet_build tests/RaftStore.Integration -c Release >&2
! has_current_etcd || etcd --version | sed -n 1p
exec dotnet test tests/RaftStore.Integration/bin/Release/net10.0/RaftStore.Integration.dll --nologo --filter "${filter#|}" \
  --logger "console;verbosity=detailed" -- xUnit.ShowLiveOutput=true

#!/usr/bin/env bash
# Builds a release into dist/: archives, Debian packages, NuGet packages of the
# libraries and of kvctl, a bill of materials (CycloneDX) for each program, and
# SHA256SUMS. It starts the programs of each architecture, and any lintian
# warning is an error.
#
#   scripts/package.sh [--no-build] [--host-only]
#   scripts/package.sh --stand-ins=DIR
#
#   --no-build    packages the programs that scripts/native.sh last published
#   --host-only   on x64, leaves out arm64
#   --stand-ins   for tests: only builds and lints this machine's Debian package,
#                 in DIR, from the files raftstore, kvctl and THIRD-PARTY-NOTICES
#                 that are there
#
# The NuGet packages alone need only the .NET SDK: run "dotnet pack".
# Build a release on Debian 12: programs that are linked on a later system may
# need a later glibc. As root, the script installs the tools that are missing.
# DEBEMAIL='NAME <ADDRESS>' is the packages' maintainer; the default is the
# author of the last commit.
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

stand_ins='' native_options=() archs=("$(host_arch)")
[[ ${archs[0]} == arm64 ]] || archs+=(arm64)
for argument; do
  case $argument in
    --no-build) native_options=(--no-build) ;;
    --host-only) archs=("$(host_arch)") ;;
    --stand-ins=?*) stand_ins=$(cd "${argument#*=}" && pwd) ;;
    -h | --help) usage && exit 0 ;;
    *) die "$USAGE" "Unknown option '$argument'; see scripts/package.sh --help." ;;
  esac
done

readonly PROGRAMS=(raftstore kvctl)
work=${stand_ins:-$BUILD_DIR/package}
dist=$work/dist share=$work/share host=${stand_ins:-$(native_dir "$(host_arch)")}

# Prints the files named $1 of the JavaScript libraries that the server embeds.
vendored() { find "$REPO/src/RaftStore.Server" -path '*/ui/vendor/*' -name "$1" | sort; }

# Vulnerability scanners also need the runtime and the JavaScript libraries, which the CycloneDX tool does not see.
write_sbom() {
  local project=$REPO/src/$1 npm=
  [[ $1 != raftstore ]] || npm=$(vendored VERSIONS | xargs -r -d '\n' cat)
  quietly dotnet restore "$project" -p:PublishAot=true -p:RuntimeIdentifiers="\"$runtimes\""
  quietly dotnet CycloneDX "$project/$1.csproj" --disable-package-restore --exclude-dev --output-format Json --set-version "$version" --output "$work/$1"
  jq --slurpfile assets "$project/obj/project.assets.json" --arg npm "$npm" -f "$REPO/deploy/sbom.jq" "$work/$1/bom.json" >"$dist/$1-$version.cdx.json"
}

# The libraries' licences require that their notices are distributed with the programs.
write_notices() {
  local packages pack file
  packages=$(jq -r .project.restore.packagesPath "$REPO/src/kvctl/obj/project.assets.json")
  echo "raftstore and kvctl contain these components. The texts of the licences follow, or are at https://spdx.org/licenses/."
  jq -rs '[.[].components[]] | unique_by(.purl)[] | "\n\(.name) \(.version)",
    "  \(.copyright // .authors[0].name // empty)", "  Licence: \(.licenses[]? | .expression // .license.id // .license.url)"' "$dist"/*.cdx.json
  for pack in $(jq -r '.components[] | select(.type == "framework") | "\(.name)/\(.version)" | ascii_downcase' "$dist"/raftstore-*.cdx.json); do
    [[ $pack != *"$(host_arch)"/* ]] || { printf '\n\n%s:\n\n' "$pack" && cat "$packages/$pack"/{LICENSE,THIRD-PARTY-NOTICES}.[Tt][Xx][Tt]; }
  done | tr -d '\r'
  vendored LICENSE | while read -r file; do printf '\n\n%s:\n\n' "${file##*/vendor/}" && cat "$file"; done
}

# Converts Markdown on standard input to the manual page of program $1. docs/reference is generated from the programs' definitions, and tests keep it current.
write_manual() {
  lowdown -s -Tman --out-no-smarty --parse-no-metadata --parse-no-intraemph --parse-no-super --parse-no-autolink --nroff-nolinks \
    -M "title=${1^^}" -M section=1 -M "date=$(date -u -d "@$SOURCE_DATE_EPOCH" +%F)" -M "source=RaftStore $version" >"$share/man/man1/$1.1"
}

write_manuals() {
  mkdir -p "$share/man/man1"
  {
    printf '# NAME\n\nkvctl - read, write and manage a RaftStore cluster\n\n# SYNOPSIS\n\n**kvctl** *COMMAND* \\[*options*\\]\n\n# DESCRIPTION\n'
    sed -E '1,/^<!--/d; /^\|/d; s/^## (.*)/# \U\1/; s/^####? /## /' "$REPO/docs/reference/kvctl.md"
    printf '\n# SEE ALSO\n\n**raftstore**(1)\n'
  } | write_manual kvctl
  {
    printf '# NAME\n\nraftstore - run a node of a replicated key-value store\n\n# SYNOPSIS\n\n**raftstore** \\[*options*\\]\n\n'
    printf '**raftstore recover** --data *DIR* \\[*options*\\]\n\n# DESCRIPTION\n'
    sed -E '1,/^<!--/d; s/^## (.*)/# \U\1/; s/^### /## /' "$REPO/docs/reference/flags.md"
    printf '\n# RECOVER\n\n'
    "$host/raftstore" recover --help | sed -nE '2s/^ *//p; /^  --version/d; s/^  (--[a-z-]+)( <([A-Z]+)>)?  +/\n## \1 \3\n\n/p'
    printf '\n' && cat "$REPO/deploy/man/raftstore-footer.md"
  } | write_manual raftstore
}

# kvctl suggests its own completions when Tab is pressed. raftstore has only flags, so a list is enough.
write_completions() {
  local bash=$share/bash-completion/completions zsh=$share/zsh/vendor-completions fish=$share/fish/vendor_completions.d words
  mkdir -p "$bash" "$zsh" "$fish"
  "$host/kvctl" completion bash >"$bash/kvctl"
  printf '#compdef kvctl\n%s\n_kvctl "$@"\n' "$("$host/kvctl" completion zsh)" >"$zsh/_kvctl"
  "$host/kvctl" completion fish >"$fish/kvctl.fish"
  words=recover$({ "$host/raftstore" --help && "$host/raftstore" recover --help; } | sed -nE 's/^  (-., )*(--[a-z0-9-]+).*/ \2/p' | sort -u | tr -d '\n')
  echo "complete -o default -W '$words' raftstore" >"$bash/raftstore"
  printf '#compdef raftstore\ncompadd -- %s || _files\n' "$words" >"$zsh/_raftstore"
  echo "complete -c raftstore -a '$words'" >"$fish/raftstore.fish"
}

# Archives the programs in directory $2, which are for architecture $1.
write_archive() {
  local name=raftstore-$version-linux-$1
  mkdir "$work/$name"
  cp -R "$2"/{raftstore,kvctl} "$share" "$REPO/LICENSE" "$work/THIRD-PARTY-NOTICES" "$REPO/deploy/debian/raftstore.service" "$work/$name"
  tar -C "$work" --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner --mode=go=rX -c "$name" | gzip -n >"$dist/$name.tar.gz"
}

# Packages the contents of the archive. In Debian's order, 1.0.0~rc.1 is older than 1.0.0; the file's name keeps the hyphen.
write_deb() {
  local tree=$work/raftstore-$version-linux-$1 arch=${1/x64/amd64} maintainer=${DEBEMAIL:-$(git log -1 --format='%an <%ae>')}
  cp -R "$REPO/deploy/debian" "$REPO/docs" "$tree"
  sed -i "s|@MAINTAINER@|${maintainer//&/\\&}|" "$tree/debian/control"
  printf 'raftstore (%s) unstable; urgency=medium\n\n  * Release %s.\n\n -- %s  %s\n' \
    "${version//-/\~}" "$version" "$maintainer" "$(date -uR -d "@$SOURCE_DATE_EPOCH")" >"$tree/debian/changelog"
  (cd "$tree" && quietly dpkg-buildpackage --build=binary --no-sign --no-check-builddeps --host-arch "$arch")
  mv "$work"/raftstore_*_"$arch.deb" "$dist/raftstore_${version}_$arch.deb"
  lintian --allow-root --fail-on error,warning "$dist/raftstore_${version}_$arch.deb"
}

# Packs the libraries and kvctl's tool. With ContinuousIntegrationBuild, the symbols hold no path of this machine.
write_nuget_packages() {
  quietly dotnet pack -p:PackageOutputPath="$dist/nuget" -p:ContinuousIntegrationBuild=true -p:ThirdPartyNotices="$work/THIRD-PARTY-NOTICES"
  quietly dotnet tool install RaftStore.Kvctl --version "$version" --source "$dist/nuget" --tool-path "$work/installed"
  [[ $("$work/installed/kvctl" --version | cut -d + -f 1) == "$version" ]] || die 1 "The .NET tool has another version than the native kvctl."
}

write_checksums() (cd "$dist" && sha256sum -- *.* nuget/* >SHA256SUMS)

package() {
  local program arch
  rm -rf "$work"
  mkdir -p "$dist"
  say "Writing the bills of materials, manual pages and completions …"
  quietly dotnet tool restore
  for program in "${PROGRAMS[@]}"; do write_sbom "$program"; done
  write_notices >"$work/THIRD-PARTY-NOTICES"
  write_manuals
  write_completions
  for arch in "${archs[@]}"; do
    say "Packaging for $arch …"
    write_archive "$arch" "$(native_dir "$arch")"
    write_deb "$arch"
  done
  say "Packing the libraries and the .NET tool …"
  write_nuget_packages
  write_checksums
  rm -rf "$REPO/dist"
  mv "$dist" "$REPO/dist"
}

package_stand_ins() {
  mkdir "$dist"
  write_manuals
  write_completions
  write_archive "$(host_arch)" "$stand_ins"
  write_deb "$(host_arch)"
}

require_dotnet
umask 022
require_packages build-essential debhelper git jq lintian lowdown
cd "$REPO"
if [[ -z $stand_ins ]]; then
  for arch in "${archs[@]}"; do scripts/native.sh "${native_options[@]}" "$arch" >&2; done
fi
version=$("$host/raftstore" --version | cut -d + -f 1)
runtimes=$(IFS=';' && echo "${archs[*]/#/linux-}")
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct)}
export SOURCE_DATE_EPOCH
if [[ -n $stand_ins ]]; then
  # "quietly" writes its log there, and this run does not hold the lock of the checkout's directory.
  BUILD_DIR=$stand_ins package_stand_ins
  exit 0
fi
with_build_lock package
du -h dist/*.* dist/nuget/* dist/SHA256SUMS

#!/usr/bin/env bash
# Copies the dashboard's libraries and their licences from npm into
# src/RaftStore.Server/ui/vendor. The copies are committed, so a build needs
# neither npm nor a network. Needs npm and tar.
#
#   scripts/vendor-ui.sh           replace the copies
#   scripts/vendor-ui.sh --check   fail if the copies differ from the packages
#
# To upgrade a library, change its version in this script, run the script, and
# then run scripts/integration.sh Dashboard.
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

case ${1-} in
  '' | --check) refuse_extra vendor-ui.sh 1 "$@" ;;
  -h | --help)
    usage
    exit 0
    ;;
  *) die "$USAGE" "There is no option '$1'. Use --check, or no option." ;;
esac
command -v npm >/dev/null || die 1 "Install npm (https://nodejs.org), then run this again."

vendor=$REPO/src/RaftStore.Server/ui/vendor
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# copy PACKAGE@VERSION FROM:TO... No code of the package runs. Two things change:
# source maps are left out, and the import of "preact" becomes a path, because
# an import map would be an inline script.
copy() {
  local package=$1 target=$work/vendor/${1%@*} archive file
  shift
  archive=$(cd "$work" && npm pack --silent --ignore-scripts "$package")
  for file in LICENSE:LICENSE "$@"; do
    mkdir -p "$(dirname "$target/${file#*:}")"
    tar -xzOf "$work/$archive" "package/${file%:*}" | sed -e '/^\/\/# sourceMappingURL=/d' -e 's#from"preact"#from"./preact.js"#' >"$target/${file#*:}"
  done
  echo "$package" >>"$work/vendor/VERSIONS"
}

copy preact@11.3.0 dist/preact.mjs:preact.js hooks/dist/hooks.mjs:hooks.js
copy htm@3.1.1 dist/htm.mjs:htm.js
copy uplot@1.6.32 dist/uPlot.esm.js:uplot.js dist/uPlot.min.css:uplot.css
copy diff@10.0.1 libesm/diff/array.js:diff/array.js libesm/diff/base.js:diff/base.js libesm/util/yield.js:util/yield.js

if (($# > 0)); then
  diff -rq "$work/vendor" "$vendor" || die 1 "The copies differ from the packages. Run scripts/vendor-ui.sh, and review the changes."
else
  rm -rf "$vendor"
  cp -R "$work/vendor" "$vendor"
fi
cat "$vendor/VERSIONS"

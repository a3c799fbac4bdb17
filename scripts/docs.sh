#!/usr/bin/env bash
# Builds the documentation site with docfx, into dist/site. A broken link fails
# the build.
#
#   scripts/docs.sh            build it
#   scripts/docs.sh --serve    build it, and serve it at http://127.0.0.1:8080.
#                              The search works only through a web server
set -euo pipefail
source "$(dirname "${BASH_SOURCE[0]}")/lib.sh"

readonly DOCFX_VERSION=2.81.0
work=$BUILD_DIR/docs
docfx=$BUILD_DIR/tools/docfx-$DOCFX_VERSION/docfx

case ${1:-} in
  -h | --help) usage && exit ;;
  "" | --serve) refuse_extra docs.sh 1 "$@" ;;
  *) die "$USAGE" "'$1' is not an option. See --help." ;;
esac
require_dotnet

# Copies the pages and their pictures. A source file that a page links to becomes a page too, because a browser would only download it.
copy_pages() {
  local page link target
  git -C "$REPO" ls-files --cached --others --exclude-standard '*.md' '*.png' '*.svg' 'docs/*' | while read -r page; do
    [[ -f $REPO/$page ]] || continue
    mkdir -p "$work/source/$(dirname "$page")"
    cp "$REPO/$page" "$work/source/$page"
    [[ $page == *.md ]] || continue
    { grep -oE '\]\([^):# ]+\)' "$REPO/$page" | sed 's/^](//; s/)$//' | grep -vE '\.(md|png|svg)$' || true; } | sort -u | while read -r link; do
      target=$(dirname "$page")/$link
      [[ -f $REPO/$target ]] || die 1 "$page links to $link, which is not a file."
      mkdir -p "$work/source/$(dirname "$target")"
      printf '# %s\n\n~~~~%s\n%s\n~~~~\n' "${link##*../}" "${link##*[./]}" "$(<"$REPO/$target")" >"$work/source/${target}.md"
      sed -i.old "s|]($link)|](${link}.md)|g" "$work/source/$page"
    done
  done
}

[[ -x $docfx ]] || { say "Installing docfx $DOCFX_VERSION …" && dotnet tool install docfx --version "$DOCFX_VERSION" --tool-path "${docfx%/*}" >/dev/null; }
rm -rf "$work"
copy_pages
cp "$REPO/docs/site/docfx.json" "$work"

# The project that compiles the pages' snippets references every package, so its output has all assemblies for the API reference.
say "Building the packages for the .NET reference. The first time takes a few minutes …"
dotnet_build "$REPO/tests/RaftStore.Conventions.Tests" -clp:NoSummary -p:GenerateDocumentationFile=true
ln -s "$REPO/tests/RaftStore.Conventions.Tests/bin/Release/net11.0" "$work/assemblies"
ln -s "$(dotnet --list-runtimes | sed -nE 's/^Microsoft.AspNetCore.App (11\.[^ ]*) \[(.*)\]$/\2\/\1/p' | tail -1)" "$work/framework"

say "Building the site …"
"$docfx" "$work/docfx.json" --warningsAsErrors --logLevel warning || die 1 "docfx found the problems above. Its paths start with .build/docs/source."
rm -rf "$REPO/dist/site"
mkdir -p "$REPO/dist"
mv "$work/site" "$REPO/dist/site"
say "The site is in dist/site."
[[ ${1:-} != --serve ]] || exec "$docfx" serve "$REPO/dist/site" --hostname 127.0.0.1 --port 8080

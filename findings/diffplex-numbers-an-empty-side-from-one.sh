#!/usr/bin/env bash
# DiffPlex 1.9.0: UnidiffRenderer numbers an empty side of a hunk from line 1,
# where GNU diff writes 0. So the diff of a key that was created or deleted has
# another header than other tools give it. By default, the renderer also ignores
# leading whitespace, so a value whose indentation changed has no diff at all.
#
# Seen: "DiffPlex @@ -1,0 +1,1 @@; indentation ignored; diff @@ -0,0 +1 @@".
# Needs dotnet 10 and GNU diff.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
cat >app.cs <<'END'
#:package DiffPlex@1.9.0
#:property PublishAot=false
using DiffPlex.Renderer;

string header = UnidiffRenderer.GenerateUnidiff("", "a: 1").Split('\n').First(line => line.StartsWith("@@"));
bool isIgnored = UnidiffRenderer.GenerateUnidiff("a: 1", "  a: 1").Length == 0;
Console.WriteLine($"DiffPlex {header}; indentation {(isIgnored ? "ignored" : "shown")}");
END
echo 'a: 1' >new
seen="$(dotnet run app.cs); diff $(diff -u /dev/null new | grep '^@@' || true)"
echo "$seen"
[[ $seen == *'DiffPlex @@ -1,0 +1,1 @@; indentation ignored; diff @@ -0,0 +1 @@' ]]

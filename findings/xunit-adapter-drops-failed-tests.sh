#!/usr/bin/env bash
# xunit.runner.visualstudio 4.0.1 silently drops the result of a failed test
# whose message has a control character that JSON writes as \u00XX, such as the
# escape of a terminal colour. The test is missing from the totals, and "dotnet
# test" succeeds. 3.1.5 and 4.0.0 do the same; 4.0.2 reports it. Two of our
# tests, which quoted a binary handshake, failed unnoticed that way.
#
# Seen: "4.0.1: Failed: 0, Passed: 1" and "4.0.2: Failed: 1, Passed: 1".
# Needs the .NET 10 SDK.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
cat >finding.csproj <<'XML'
<Project Sdk="Microsoft.NET.Sdk">
  <PropertyGroup>
    <OutputType>Exe</OutputType>
    <TargetFramework>net10.0</TargetFramework>
  </PropertyGroup>
  <ItemGroup>
    <PackageReference Include="Microsoft.NET.Test.Sdk" Version="18.0.1" />
    <PackageReference Include="xunit.v3.mtp-off" Version="4.0.3" />
    <PackageReference Include="xunit.runner.visualstudio" Version="$(Adapter)" />
  </ItemGroup>
</Project>
XML
cat >Tests.cs <<'CS'
public class Tests
{
    [Xunit.Fact]
    public void Passes() { }

    [Xunit.Fact]
    public void FailsInRed() => Xunit.Assert.Fail("\e[31mred");
}
CS

totals() {
  rm -rf bin obj
  { dotnet test -p:Adapter="$1" 2>&1 || true; } | tr -s ' ' | grep -ao 'Failed: [0-9]*, Passed: [0-9]*'
}

before=$(totals 4.0.1) after=$(totals 4.0.2)
echo "xunit.runner.visualstudio 4.0.1: $before"
echo "xunit.runner.visualstudio 4.0.2: $after"
[[ $before == "Failed: 0, Passed: 1" && $after == "Failed: 1, Passed: 1" ]]

#!/usr/bin/env bash
# Microsoft.AspNetCore.DataProtection 10.0.15 has the interface
# IDeletableKeyManager, but its own key manager does not implement it, although
# it has both members. So code that tests for the interface never deletes a
# key, even in a repository that supports deletion. Casting to XmlKeyManager
# works. See also dotnet/aspnetcore discussion 60315.
#
# Seen: "XmlKeyManager: CanDeleteKeys True, IDeletableKeyManager False".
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
    <ImplicitUsings>enable</ImplicitUsings>
  </PropertyGroup>
  <ItemGroup>
    <PackageReference Include="Microsoft.AspNetCore.DataProtection" Version="10.0.15" />
    <PackageReference Include="Microsoft.Extensions.DependencyInjection" Version="10.0.15" />
  </ItemGroup>
</Project>
XML
cat >Program.cs <<'CS'
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.Extensions.DependencyInjection;

var services = new ServiceCollection();
services.AddDataProtection().PersistKeysToFileSystem(new DirectoryInfo("keys"));
var keys = services.BuildServiceProvider().GetRequiredService<IKeyManager>();
Console.WriteLine($"{keys.GetType().Name}: CanDeleteKeys {((XmlKeyManager)keys).CanDeleteKeys}, IDeletableKeyManager {keys is IDeletableKeyManager}");
CS
echo "Microsoft.AspNetCore.DataProtection 10.0.15"
seen=$(dotnet run | tail -n 1)
echo "$seen"
[[ $seen == "XmlKeyManager: CanDeleteKeys True, IDeletableKeyManager False" ]]

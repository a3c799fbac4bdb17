#!/usr/bin/env bash
# The default grain storage serializer of Orleans 10.4.2 writes a state class
# that has no [GenerateSerializer], and refuses to read its own output: only
# reading checks the list of allowed types. So every write succeeds, and the
# grain fails at its next activation. Orleans cannot serialize that exception,
# so the grain's caller gets a CodecNotFoundException instead.
#
# Seen: "read: JsonSerializationException, sent: CodecNotFoundException".
# Needs the .NET 10 SDK.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

cat >app.csproj <<'END'
<Project Sdk="Microsoft.NET.Sdk">
  <PropertyGroup>
    <OutputType>Exe</OutputType>
    <TargetFramework>net10.0</TargetFramework>
    <ImplicitUsings>enable</ImplicitUsings>
  </PropertyGroup>
  <ItemGroup>
    <PackageReference Include="Microsoft.Orleans.Server" Version="10.4.2" />
  </ItemGroup>
</Project>
END
cat >Program.cs <<'END'
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Serialization;
using Orleans.Storage;

using var host = new HostBuilder().UseOrleans(silo => silo.UseLocalhostClustering()).Build();
var serializer = host.Services.GetRequiredService<IGrainStorageSerializer>();
BinaryData written = serializer.Serialize(new Cart { Items = 3 });
Console.WriteLine($"written: {written}");
Exception read = FailureOf(() => serializer.Deserialize<Cart>(written));
Exception sent = FailureOf(() => host.Services.GetRequiredService<Serializer>().SerializeToArray(read));
Console.WriteLine($"read: {read?.GetType().Name}, sent: {sent?.GetType().Name}");

static Exception FailureOf(Action action)
{
    try { action(); return null; }
    catch (Exception e) { return e; }
}

public class Cart
{
    public int Items { get; set; }
}
END
echo "Microsoft.Orleans.Server 10.4.2"
seen=$(dotnet run -p:RunAnalyzers=false | tee /dev/stderr | tail -1)
[[ $seen == "read: JsonSerializationException, sent: CodecNotFoundException" ]]

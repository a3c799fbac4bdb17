#!/usr/bin/env bash
# Microsoft.Orleans.Persistence.Redis 10.4.2 joins a grain's type, its key and
# the state's name with slashes, and escapes nothing. So the state "cart" of
# the grain "alice/old" and the state "old/cart" of the grain "alice" are one
# record, although IGrainStorage takes them for two.
#
# Seen: "alice, old/cart: exists True, state 42", which nobody wrote there.
# Needs the .NET 10 SDK and micromamba; REDIS=PATH uses another redis-server.
set -euo pipefail
work=$(mktemp -d)
pid=
trap '[[ -z $pid ]] || { kill -9 "$pid"; wait "$pid" 2>/dev/null || true; }; rm -rf "$work"' EXIT
[[ -n ${REDIS:-} ]] || micromamba create -q -y -p "$work/env" -c conda-forge redis-server=8.8.0
mkdir "$work/app"
cd "$work/app"
"${REDIS:-$work/env/bin/redis-server}" --bind 127.0.0.1 --port 17393 --save '' >"$work/log" &
pid=$!

cat >app.csproj <<'END'
<Project Sdk="Microsoft.NET.Sdk">
  <PropertyGroup>
    <OutputType>Exe</OutputType>
    <TargetFramework>net10.0</TargetFramework>
    <ImplicitUsings>enable</ImplicitUsings>
  </PropertyGroup>
  <ItemGroup>
    <PackageReference Include="Microsoft.Orleans.Persistence.Redis" Version="10.4.2" />
    <PackageReference Include="Microsoft.Orleans.Server" Version="10.4.2" />
    <PackageReference Include="StackExchange.Redis" Version="2.12.14" />
  </ItemGroup>
</Project>
END
cat >Program.cs <<'END'
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Storage;
using StackExchange.Redis;

using var host = new HostBuilder().UseOrleans(silo => silo.UseLocalhostClustering(17394, 17395)
    .AddRedisGrainStorageAsDefault(options => options.ConfigurationOptions = ConfigurationOptions.Parse("127.0.0.1:17393"))).Build();
await host.StartAsync();
var storage = host.Services.GetRequiredService<IGrainStorage>();
await storage.WriteStateAsync("cart", GrainId.Create("user", "alice/old"), new GrainState<int>(42));
var other = new GrainState<int>();
await storage.ReadStateAsync("old/cart", GrainId.Create("user", "alice"), other);
Console.WriteLine($"alice, old/cart: exists {other.RecordExists}, state {other.State}");
await host.StopAsync();
END
echo "Microsoft.Orleans.Persistence.Redis 10.4.2"
seen=$(dotnet run -p:RunAnalyzers=false | tee /dev/stderr | tail -1)
[[ $seen == "alice, old/cart: exists True, state 42" ]]

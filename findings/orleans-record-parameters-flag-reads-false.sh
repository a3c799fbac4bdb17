#!/usr/bin/env bash
# Microsoft.Orleans.Sdk 10.4.2: on a record with a plain [GenerateSerializer],
# IncludePrimaryConstructorParameters reads false, yet the parameters are
# serialized. An explicit false reads the same, and drops them. So code that
# inspects the attribute cannot tell which members Orleans keeps.
#
# Needs the .NET 10 SDK. The output seen is in "expected" below.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

cat >finding.cs <<'END'
#:package Microsoft.Orleans.Sdk@10.4.2
#:property PublishAot=false
#:property TreatWarningsAsErrors=false
using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization;

Serializer serializer = new ServiceCollection().AddSerializer().BuildServiceProvider().GetRequiredService<Serializer>();
Show(new Plain("tea"));
Show(new Excluded("tea"));

void Show<T>(T value)
{
    bool flag = typeof(T).GetCustomAttribute<GenerateSerializerAttribute>()!.IncludePrimaryConstructorParameters;
    Console.WriteLine($"flag {flag}: {serializer.Deserialize<T>(serializer.SerializeToArray(value))}");
}

[GenerateSerializer]
public record Plain(string Name);

[GenerateSerializer(IncludePrimaryConstructorParameters = false)]
public record Excluded(string Name)
{
    [Id(0)]
    public int Count { get; init; }
}
END

expected='flag False: Plain { Name = tea }
flag False: Excluded { Name = , Count = 0 }'
dotnet run finding.cs | tee output
[[ $(grep '^flag' output) == "$expected" ]]

#!/usr/bin/env bash
# Microsoft.Extensions.Caching.Hybrid 10.11.1: an instance that starts after
# RemoveByTagAsync("*") still returns a removed value, and keeps a local copy, if
# the entry arrives from the distributed cache before the wildcard's removal time
# does. For a named tag, it waits for that time and returns the new value. This
# differs from dotnet/extensions #7411, in which a running instance does not read
# the tag again.
#
# Seen: "tag arrives first: new new", "entry arrives first: removed removed".
# Needs dotnet 10.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
cat >app.cs <<'END'
#:package Microsoft.Extensions.Caching.Hybrid@10.11.1
#:package Microsoft.Extensions.DependencyInjection@10.0.15
#:property PublishAot=false
using System.Collections.Concurrent;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;

foreach (bool isEntryFirst in new[] { false, true })
{
    var shared = new RemoteCache(isEntryFirst);
    HybridCache first = Start(shared);
    await first.SetAsync("k", "removed", tags: ["red"]);
    await Task.Delay(1500);
    await first.RemoveByTagAsync("*");

    HybridCache second = Start(shared);
    Console.WriteLine($"{(isEntryFirst ? "entry" : "tag")} arrives first: {await Read()} {await Read()}");
    ValueTask<string> Read() => second.GetOrCreateAsync("k", _ => ValueTask.FromResult("new"), tags: ["red"]);
}

static HybridCache Start(IDistributedCache shared) =>
    new ServiceCollection().AddSingleton(shared).AddHybridCache().Services.BuildServiceProvider().GetRequiredService<HybridCache>();

// A correct cache whose responses can overtake each other, as with any pool of connections.
sealed class RemoteCache(bool isEntryFirst) : IDistributedCache
{
    readonly ConcurrentDictionary<string, byte[]> _entries = new();
    public byte[]? Get(string key) => _entries.GetValueOrDefault(key);
    public void Set(string key, byte[] value, DistributedCacheEntryOptions options) => _entries[key] = value.ToArray();
    public void Remove(string key) => _entries.TryRemove(key, out _);
    public void Refresh(string key) { }
    public Task RemoveAsync(string key, CancellationToken token) => Task.Run(() => Remove(key));
    public Task RefreshAsync(string key, CancellationToken token) => Task.CompletedTask;
    public Task SetAsync(string key, byte[] value, DistributedCacheEntryOptions options, CancellationToken token) => Task.Run(() => Set(key, value, options));
    public async Task<byte[]?> GetAsync(string key, CancellationToken token)
    {
        await Task.Delay((key == "k") == isEntryFirst ? 1 : 1000);
        return Get(key);
    }
}
END
seen=$(dotnet run app.cs)
echo "$seen"
[[ $seen == *$'tag arrives first: new new\nentry arrives first: removed removed' ]]

#!/usr/bin/env bash
# Microsoft.Extensions.Caching.StackExchangeRedis 10.0.15 rounds an entry's
# lifetime down to whole seconds. With 999 ms, Set succeeds and stores nothing.
# With 1999 ms, the entry lives for one second. Redis itself takes milliseconds,
# and MemoryDistributedCache keeps both entries for their full time.
#
# Seen: "999 ms: missing", "1999 ms: at most 1 s left".
# Needs dotnet 10 and micromamba; REDIS=PATH tries another redis-server.
set -euo pipefail
work=$(mktemp -d)
pid=
trap '[[ -z $pid ]] || { kill -9 "$pid"; wait "$pid" 2>/dev/null || true; }; rm -rf "$work"' EXIT
[[ -n ${REDIS:-} ]] || micromamba create -q -y -p "$work/env" -c conda-forge redis-server=8.8.0
cd "$work"
"${REDIS:-$work/env/bin/redis-server}" --bind 127.0.0.1 --port 17392 --save '' >log &
pid=$!
cat >app.cs <<'END'
#:package Microsoft.Extensions.Caching.StackExchangeRedis@10.0.15
#:property PublishAot=false
using Microsoft.Extensions.Caching.StackExchangeRedis;
using StackExchange.Redis;

using var cache = new RedisCache(new RedisCacheOptions { Configuration = "127.0.0.1:17392" });
using var redis = ConnectionMultiplexer.Connect("127.0.0.1:17392");
foreach (int ms in new[] { 999, 1999 })
{
    cache.Set("k", new byte[1], new() { AbsoluteExpirationRelativeToNow = TimeSpan.FromMilliseconds(ms) });
    TimeSpan? left = redis.GetDatabase().KeyTimeToLive("k");
    Console.WriteLine($"{ms} ms: " + (left is null ? "missing" : $"at most {Math.Ceiling(left.Value.TotalSeconds)} s left"));
}
END
seen=$(dotnet run app.cs)
echo "$seen"
[[ $seen == *$'999 ms: missing\n1999 ms: at most 1 s left' ]]

#!/usr/bin/env bash
# DotNext.Threading 6.12.2: disposing of an AsyncExclusiveLock formats the
# caller's whole stack trace as text, for an ObjectDisposedException. It does so
# even if the lock was never used, and has no waiter to give the exception to.
# So a lock for each request is cheap to create, but its Dispose costs more the
# deeper the caller is. SemaphoreSlim allocates nothing there.
#
# Seen: "lock: grows with the stack; SemaphoreSlim: 0 bytes".
# Needs dotnet 10.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
cat >app.cs <<'END'
#:package DotNext.Threading@6.12.2
#:property PublishAot=false
using DotNext.Threading;

BytesToDispose(new AsyncExclusiveLock(), depth: 1);
long shallow = BytesToDispose(new AsyncExclusiveLock(), depth: 1);
long deep = BytesToDispose(new AsyncExclusiveLock(), depth: 100);
long semaphore = BytesToDispose(new SemaphoreSlim(1), depth: 100);
Console.WriteLine($"Dispose allocates {shallow} bytes at depth 1, and {deep} at depth 100");
Console.WriteLine($"lock: {(deep > 5 * shallow ? "grows with the stack" : "constant")}; SemaphoreSlim: {semaphore} bytes");

static long BytesToDispose(IDisposable unused, int depth)
{
    if (depth > 0)
    {
        return Math.Max(0, BytesToDispose(unused, depth - 1));
    }

    long before = GC.GetAllocatedBytesForCurrentThread();
    unused.Dispose();
    return GC.GetAllocatedBytesForCurrentThread() - before;
}
END
seen=$(dotnet run app.cs)
echo "$seen"
[[ $seen == *'lock: grows with the stack; SemaphoreSlim: 0 bytes' ]]

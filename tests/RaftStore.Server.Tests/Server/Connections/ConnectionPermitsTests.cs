using System.Runtime.CompilerServices;
using System.Threading.RateLimiting;
using RaftStore.Server.Connections;

namespace RaftStore.Server.Tests.Connections;

public sealed class ConnectionPermitsTests
{
    [Fact]
    public void Permit_OfAConnectionThatNeverEnds_IsGivenBack()
    {
        using ConcurrencyLimiter limit = new(new ConcurrencyLimiterOptions { PermitLimit = 2 });

        TakeAndForget(limit);
        GC.Collect();
        GC.WaitForPendingFinalizers();

        Assert.True(limit.AttemptAcquire(2).IsAcquired);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static void TakeAndForget(RateLimiter limit) =>
        _ = new ConnectionPermits(limit.AttemptAcquire(), limit.AttemptAcquire(), Supervisors.Strict());
}

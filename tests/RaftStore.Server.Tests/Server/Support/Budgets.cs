using RaftStore.Cluster.Overload;

namespace RaftStore.Server.Tests.Support;

/// <summary>Budgets and clients for the tests of overload.</summary>
internal static class Budgets
{
    public static MemoryBudget Create(long totalBytes = 256 << 20, TimeProvider? time = null) =>
        new(totalBytes, new ClientLoads(processors: 2, Supervisors.Strict(time)));

    /// <summary>The account with this name.</summary>
    public static ClientId Account(string name) => new(name.GetHashCode() | 1, name, Address: null);

    /// <summary>Gives a pool a capacity that is also its largest permit, and no limit.</summary>
    public static void Resize(this MemoryPool pool, long capacityBytes) =>
        pool.Resize(capacityBytes, limitBytes: long.MaxValue, maxPermitBytes: capacityBytes);

    /// <summary>Keeps a running node's next report of its store from undoing the sizes that a test sets.</summary>
    public static async Task<MemoryBudget> SettledBudgetAsync(this TestServer server)
    {
        await server.HasQuotaAsync();
        MemoryBudget budget = server.Service<MemoryBudget>();
        await Eventually.HoldsAsync("the store is reported", () => budget.Shares.MaxValueBytes > 0);
        return budget;
    }

    /// <summary>Makes a pool grant nothing more.</summary>
    /// <returns>An action that restores its capacity.</returns>
    public static Action Exhaust(this MemoryPool pool)
    {
        long capacityBytes = pool.CapacityBytes;
        pool.Resize(capacityBytes: 0, limitBytes: long.MaxValue, pool.MaxPermitBytes);
        return () => pool.Resize(capacityBytes, limitBytes: long.MaxValue, pool.MaxPermitBytes);
    }
}

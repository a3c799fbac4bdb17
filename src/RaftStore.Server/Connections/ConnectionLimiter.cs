using System.Net;
using Microsoft.AspNetCore.Connections;
using RaftStore.Cluster.Limits;

namespace RaftStore.Server.Connections;

/// <summary>
/// Limits the number of connections, and shares them fairly. When the limit is reached, a new connection evicts a
/// connection from the address with the most connections. Eviction ensures that a client that leaks connections cannot
/// lock out health probes or other clients. Thread-safe.
/// </summary>
/// <param name="limit">
/// Returns the present limit, which is at least 1, and the setting or resource behind it. If it falls, open connections
/// stay.
/// </param>
/// <param name="maxPerAddress"><c>--client-connection-limit</c>; 0 for none.</param>
internal sealed class ConnectionLimiter(ILogger log, Func<(int Count, string Source)> limit, int maxPerAddress = 0)
{
    /// <summary>
    /// How long a connection must be idle before it may be evicted for an address that has about as many connections,
    /// in milliseconds.
    /// </summary>
    private const int MinIdleMs = 1000;

    private readonly Lock _gate = new();
    private readonly Dictionary<IPAddress, HashSet<ConnectionSlot>> _byAddress = [];
    private readonly LogThrottle _warnings = new(intervalMs: 10_000);

    /// <summary>The number of open connections.</summary>
    public int Count { get; private set; }

    /// <summary>How many connections were refused or evicted.</summary>
    public long ClosedCount { get; private set; }

    /// <summary>Counts a connection until the result is disposed of.</summary>
    /// <returns>Null if the connection is refused.</returns>
    public ConnectionSlot? TryAcquire(ConnectionContext connection, IPAddress address)
    {
        ConnectionSlot? replaced = null;
        ConnectionSlot slot = new(this, address, connection);
        lock (_gate)
        {
            int held = _byAddress.GetValueOrDefault(address)?.Count ?? 0;
            if (maxPerAddress > 0 && held >= maxPerAddress)
            {
                NoteLimit("client-connection-limit", maxPerAddress, address, held);
                return null;
            }

            (int maxCount, string source) = limit();
            if (Count >= maxCount)
            {
                (IPAddress greediest, HashSet<ConnectionSlot> slots) = _byAddress.MaxBy(one => one.Value.Count);
                NoteLimit(source, maxCount, greediest, slots.Count);

                // Prefer an idle connection, and among those the least recently used.
                replaced = slots.MinBy(one => (one.IsBusy, one.UsedMs))!;

                // Eviction is fair if the greediest address keeps at least as many connections as the new one will
                // have. Otherwise, only a connection that has been idle for a while may be evicted.
                bool isFair = slots.Count > held + 1;
                if (!isFair && (replaced.IsBusy || Environment.TickCount64 - replaced.UsedMs < MinIdleMs))
                {
                    return null;
                }

                Release(replaced);
            }

            _byAddress.TryAdd(address, []);
            _byAddress[address].Add(slot);
            Count++;
        }

        replaced?.Connection.Abort();
        connection.Features.Set(slot);
        return slot;
    }

    /// <summary>Counts a connection that is closed because of a limit, and writes a throttled log line.</summary>
    /// <param name="held">The highest number of connections that any one address has.</param>
    private void NoteLimit(string limitSource, int limitCount, IPAddress address, int held)
    {
        ClosedCount++;
        if (_warnings.TryPass(Environment.TickCount64, out _))
        {
            ClientLog.ConnectionLimit(
                log,
                limitCount,
                limitSource == "open-files" ? "ulimit -n" : $"--{limitSource}",
                address,
                held,
                ClosedCount
            );
        }
    }

    private bool IsCrowded(IPAddress address)
    {
        lock (_gate)
        {
            int maxCount = limit().Count;
            return _byAddress.GetValueOrDefault(address)?.Count > maxCount - (maxCount / 32);
        }
    }

    private void Release(ConnectionSlot slot)
    {
        lock (_gate)
        {
            if (_byAddress.TryGetValue(slot.Address, out HashSet<ConnectionSlot>? slots) && slots.Remove(slot))
            {
                Count--;
                if (slots.Count == 0)
                {
                    _byAddress.Remove(slot.Address);
                }
            }
        }
    }

    /// <summary>One counted connection. It is a feature of that connection.</summary>
    internal sealed class ConnectionSlot(ConnectionLimiter limiter, IPAddress address, ConnectionContext connection)
        : IDisposable
    {
        private int _requests;

        public IPAddress Address => address;

        public ConnectionContext Connection => connection;

        public bool IsBusy => Volatile.Read(ref _requests) > 0;

        /// <summary>
        /// True if this address has all but the last thirty-second of the connections. Those are not for watches: a
        /// busy connection is never evicted for its own address, so none would be left for a renewal.
        /// </summary>
        public bool IsCrowded => limiter.IsCrowded(address);

        /// <summary>When a request last began or ended, by <see cref="Environment.TickCount64"/>.</summary>
        public long UsedMs { get; private set; } = Environment.TickCount64;

        public void CountRequests(int change)
        {
            Interlocked.Add(ref _requests, change);
            UsedMs = Environment.TickCount64;
        }

        public void Dispose() => limiter.Release(this);
    }
}

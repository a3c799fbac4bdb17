using System.Net;
using System.Runtime.InteropServices;
using Microsoft.AspNetCore.Connections;
using RaftStore.Cluster.Limits;

namespace RaftStore.Server.Connections;

/// <summary>
/// Limits the number of connections, and shares them fairly. When the limit is reached, a new connection evicts a
/// connection from the address with the most connections. Eviction ensures that a client that leaks connections cannot
/// lock out health probes or other clients. Thread-safe.
/// </summary>
internal sealed class ConnectionLimiter(ILogger log)
{
    /// <summary>
    /// How long a connection must be idle before it may be evicted for an address that has about as many connections,
    /// in milliseconds.
    /// </summary>
    private const int MinIdleMs = 1000;

    private readonly Lock _gate = new();
    private readonly Dictionary<IPAddress, HashSet<ConnectionSlot>> _byAddress = [];
    private readonly LogThrottle _warnings = new(intervalMs: 10_000);
    private long _closedCount;
    private string _source = "";

    /// <summary>The maximum number of connections.</summary>
    public int Limit { get; private set; }

    /// <summary>The number of open connections.</summary>
    public int Count { get; private set; }

    /// <summary>How many connections were refused or evicted.</summary>
    public long ClosedCount => Interlocked.Read(ref _closedCount);

    /// <summary>Sets the limit. Open connections stay open, even if there are more of them.</summary>
    /// <param name="limit">The maximum number of connections; at least 1.</param>
    /// <param name="source">Names the setting or resource that determines the limit, for log messages.</param>
    public void Resize(int limit, string source)
    {
        lock (_gate)
        {
            Limit = limit;
            _source = source;
        }
    }

    /// <summary>Counts a connection until the result is disposed of.</summary>
    /// <returns>Null if the connection is refused.</returns>
    public IDisposable? TryAcquire(ConnectionContext connection, IPAddress address)
    {
        ConnectionSlot? replaced = null;
        ConnectionSlot slot = new(this, address, connection);
        lock (_gate)
        {
            if (Count >= Limit)
            {
                (IPAddress greediest, HashSet<ConnectionSlot> slots) = _byAddress.MaxBy(held => held.Value.Count);
                NoteLimit(_source, Limit, greediest, slots.Count);

                // Prefer an idle connection, and among those the least recently used.
                replaced = slots.MinBy(held => (held.IsBusy, held.UsedMs))!;

                // Eviction is fair if the greediest address keeps at least as many connections as the new one will
                // have. Otherwise, only a connection that has been idle for a while may be evicted.
                bool isFair = slots.Count > (_byAddress.GetValueOrDefault(address)?.Count ?? 0) + 1;
                if (!isFair && (replaced.IsBusy || Environment.TickCount64 - replaced.UsedMs < MinIdleMs))
                {
                    return null;
                }

                Release(replaced);
            }

            ref HashSet<ConnectionSlot>? ofAddress = ref CollectionsMarshal.GetValueRefOrAddDefault(
                _byAddress,
                address,
                out _
            );
            ofAddress ??= [];
            ofAddress.Add(slot);
            Count++;
        }

        replaced?.Abort();
        connection.Features.Set(slot);
        return slot;
    }

    /// <summary>Counts a connection that is closed because of a limit, and writes a throttled log line.</summary>
    /// <param name="held">The highest number of connections that any one address has.</param>
    public void NoteLimit(string limitSource, int limitCount, IPAddress address, int held)
    {
        long closed = Interlocked.Increment(ref _closedCount);
        if (_warnings.TryPass(Environment.TickCount64, out _))
        {
            ClientLog.ConnectionLimit(log, limitCount, limitSource, address, held, closed);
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

    /// <summary>Marks a request's connection as busy until this struct is disposed of.</summary>
    internal readonly struct BusyConnectionScope : IDisposable
    {
        private readonly ConnectionSlot? _slot;

        public BusyConnectionScope(HttpContext context)
        {
            _slot = context.Features.Get<ConnectionSlot>();
            _slot?.CountRequests(1);
        }

        public void Dispose() => _slot?.CountRequests(-1);
    }

    /// <summary>One counted connection. It is a feature of that connection.</summary>
    internal sealed class ConnectionSlot(ConnectionLimiter limiter, IPAddress address, ConnectionContext connection)
        : IDisposable
    {
        // Hold the connection through a weak reference. If Kestrel abandons a connection, its ConnectionPermits are
        // released only when the connection is garbage-collected.
        private readonly WeakReference<ConnectionContext> _connection = new(connection);
        private int _requests;

        public IPAddress Address => address;

        public bool IsBusy => Volatile.Read(ref _requests) > 0;

        /// <summary>When a request last began or ended, by <see cref="Environment.TickCount64"/>.</summary>
        public long UsedMs { get; private set; } = Environment.TickCount64;

        public void CountRequests(int change)
        {
            Interlocked.Add(ref _requests, change);
            UsedMs = Environment.TickCount64;
        }

        public void Abort()
        {
            if (_connection.TryGetTarget(out ConnectionContext? open))
            {
                open.Abort();
            }
        }

        public void Dispose() => limiter.Release(this);
    }
}

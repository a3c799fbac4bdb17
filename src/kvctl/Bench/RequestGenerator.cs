namespace RaftStore.Kvctl.Bench;

/// <summary>A read or a write of one key.</summary>
/// <param name="Value">The value to write; null for a read. The buffer is reused for the next request.</param>
internal readonly record struct BenchRequest(string Key, byte[]? Value);

/// <summary>Chooses the requests of one client. The same seed gives the same requests. Not thread-safe.</summary>
internal sealed class RequestGenerator
{
    /// <summary>The prefix of all keys of a benchmark.</summary>
    public const string KeyPrefix = "bench/";

    private readonly BenchOptions _options;
    private readonly KeyNumberAllocator? _sequence;
    private readonly Random _random;
    private readonly byte[] _value;
    private long? _pendingKey;

    /// <param name="client">The client's number, so that clients with the same seed send different requests.</param>
    /// <param name="sequence">
    /// The source of key numbers if each key is written only once; null to choose keys at random.
    /// </param>
    public RequestGenerator(BenchOptions options, int client, KeyNumberAllocator? sequence)
    {
        _options = options;
        _sequence = sequence;
        _random = new Random(unchecked((options.Seed * 7919) + client));
        _value = new byte[options.Workload is BenchWorkload.Put or BenchWorkload.Mixed ? options.ValueBytes : 0];
        _random.NextBytes(_value);
    }

    /// <summary>
    /// The next request; null if the sequence has ended. If keys are written sequentially, the same key is returned
    /// until <see cref="Acknowledge"/> is called.
    /// </summary>
    public BenchRequest? Next()
    {
        _pendingKey = _sequence is null ? _random.NextInt64(_options.Keys) : _pendingKey ?? _sequence.Take();
        if (_pendingKey is not { } number)
        {
            return null;
        }

        // Randomizing a value's first eight bytes is enough to make the value unique.
        _random.NextBytes(_value.AsSpan(0, Math.Min(sizeof(long), _value.Length)));
        bool isWrite =
            _options.Workload == BenchWorkload.Put
            || (_options.Workload == BenchWorkload.Mixed && _random.Next(100) >= _options.ReadPercent);
        return new BenchRequest($"{KeyPrefix}{number:D18}", isWrite ? _value : null);
    }

    /// <summary>Marks the last request as successful.</summary>
    public void Acknowledge() => _pendingKey = null;
}

/// <summary>
/// Assigns each key number from <paramref name="first"/> to <paramref name="end"/> (exclusive) to exactly one client.
/// Thread-safe.
/// </summary>
internal sealed class KeyNumberAllocator(long first, long end)
{
    private long _next = first;

    /// <summary>
    /// Allocates key numbers that no earlier run has used. Key numbers start at the Unix time in milliseconds,
    /// multiplied by 100,000. Key numbers cannot collide with those of an earlier run, unless that run exceeded 100
    /// million writes per second. Key numbers fit in 18 digits until the year 2286.
    /// </summary>
    public static KeyNumberAllocator Unused() =>
        new(DateTimeOffset.UtcNow.ToUnixTimeMilliseconds() * 100_000, long.MaxValue);

    /// <summary>The next key number; null if there are no more.</summary>
    public long? Take()
    {
        long taken = Interlocked.Increment(ref _next) - 1;
        return taken < end ? taken : null;
    }
}

using System.Net;
using System.Text;
using RaftStore.Kv;
using RaftStore.Services.Auth;

namespace RaftStore.Services.Inspection;

/// <summary>A sampled key. Ranges and long keys are represented by a prefix.</summary>
/// <param name="Latin1">The key's bytes as a Latin-1 string, so that records compare by content.</param>
internal readonly record struct SampledKey(string Latin1, bool IsPrefix)
{
    /// <summary>Longer keys are truncated to this many bytes.</summary>
    private const int MaxBytes = 256;

    public byte[] ToBytes() => Encoding.Latin1.GetBytes(Latin1);

    public KvRange ToRange() => IsPrefix ? KvRange.Prefix(ToBytes()) : KvRange.Only(ToBytes());

    /// <summary>The prefix one level up, which is the empty one at the top; null for that itself.</summary>
    public SampledKey? Parent =>
        Latin1.Length == 0
            ? null
            : new(Latin1[..(Latin1.AsSpan(0, Latin1.Length - 1).LastIndexOfAny('/', ':') + 1)], IsPrefix: true);

    public static SampledKey Of(KvRange range)
    {
        ReadOnlySpan<byte> start = range.Start.Span;
        ReadOnlySpan<byte> end = range.End.GetValueOrDefault().Span;
        // The range of a single key ends at that key plus a zero byte. Any other range is shown as a prefix that covers
        // it.
        bool isKey = end is [.. var head, 0] && head.SequenceEqual(start);
        int length =
            isKey || KvRange.Prefix(range.Start).Contains(range) ? start.Length : start.CommonPrefixLength(end);
        return new SampledKey(
            Encoding.Latin1.GetString(start[..Math.Min(length, MaxBytes)]),
            IsPrefix: !isKey || length > MaxBytes
        );
    }
}

/// <summary>A client, identified by its account name and its address.</summary>
internal readonly record struct SampledClient(string? Name, IPAddress? Address);

/// <summary>Estimated accesses to keys, most frequent first.</summary>
/// <param name="DurationMs">How long traffic was sampled for this estimate, in milliseconds.</param>
internal sealed record TrafficEstimate(
    long DurationMs,
    IReadOnlyList<(SampledKey Item, long Reads, long Writes)> Keys,
    IReadOnlyList<(SampledClient Item, long Reads, long Writes)> Clients
);

/// <summary>
/// Estimates this node's hottest keys and busiest clients. Requests are sampled only while <see cref="Read"/> is called
/// regularly. An idle sampler holds no memory, and costs one null check per request. Thread-safe.
/// </summary>
internal sealed class TrafficSampler(TimeProvider time)
{
    /// <summary>The counts are reset at this interval, so that they show the current load.</summary>
    internal static readonly TimeSpan WindowLength = TimeSpan.FromSeconds(5);

    /// <summary>Sampling ends this long after the last <see cref="Read"/>.</summary>
    internal static readonly TimeSpan IdleTimeout = TimeSpan.FromSeconds(15);

    /// <summary>
    /// Above this request rate, only a random share of requests is sampled. A key that receives 1% of the requests is
    /// still sampled 100 times per measurement window.
    /// </summary>
    internal const int MaxSamplesPerSecond = 2000;

    /// <summary>
    /// How many keys and prefixes, and how many clients, the sampler counts at a time. Among keys of four levels, it
    /// finds every key or prefix that accounts for over 0.5% of the accesses.
    /// </summary>
    internal const int Counters = 1024;

    /// <summary>A shorter window has too few samples, so the previous one is reported instead.</summary>
    private static readonly TimeSpan MinWindowLength = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();
    private volatile SamplingWindow? _current;
    private TrafficEstimate? _previous;
    private long _lastRead;

    /// <summary>
    /// Decides whether to sample a request, and then counts it for its client, even if it has no key.
    /// </summary>
    /// <returns>
    /// An observer for the request's permission checks (<see cref="AccountPermissions.WithObserver"/>); null if the
    /// request is not sampled.
    /// </returns>
    public Action<KvRange, KeyAccess>? Sample(in Caller caller, bool isWrite) =>
        _current is { } window && Random.Shared.Next(window.Stride) == 0 && caller.Account != AuthAccount.ClusterNumber
            ? Observe(window, new SampledClient(caller.Name, caller.From), isWrite)
            : null;

    /// <summary>
    /// Returns the current window, or the previous one if the current one has only just begun. Calling this method
    /// turns sampling on, or postpones the time at which sampling stops.
    /// </summary>
    public TrafficEstimate Read()
    {
        lock (_gate)
        {
            long now = time.GetTimestamp();
            SamplingWindow? window = _current;
            if (window is null || time.GetElapsedTime(_lastRead, now) > IdleTimeout)
            {
                window = new SamplingWindow(now, stride: 1);
                _current = window;
                _previous = null;
            }

            _lastRead = now;
            TimeSpan age = time.GetElapsedTime(window.Started, now);
            if (age >= WindowLength)
            {
                _previous = window.Summarize(age);
                double requestsPerSecond = window.Requests * window.Stride / age.TotalSeconds;
                _current = new SamplingWindow(now, stride: 1 + (int)(requestsPerSecond / MaxSamplesPerSecond));
            }

            return _previous is not null && (window != _current || age < MinWindowLength)
                ? _previous
                : window.Summarize(age);
        }
    }

    private Action<KvRange, KeyAccess>? Observe(SamplingWindow window, SampledClient client, bool isWrite)
    {
        lock (_gate)
        {
            if (time.GetElapsedTime(_lastRead) > IdleTimeout)
            {
                _current = null;
                _previous = null;
                return null;
            }

            window.Requests++;
            window.Clients.Add((client, isWrite));
        }

        (SampledKey, bool)? last = null;
        return (range, access) =>
        {
            // Skip repeats, because one read may check the same key twice.
            (SampledKey Key, bool IsWrite) next = (SampledKey.Of(range), access == KeyAccess.Write);
            lock (_gate)
            {
                if (last == next)
                {
                    return;
                }

                // The request itself has counted for its first key.
                if (last is not null)
                {
                    window.Clients.Add((client, next.IsWrite));
                }

                last = next;
                for (SampledKey? level = next.Key; level is { } key; level = key.Parent)
                {
                    window.Keys.Add((key, next.IsWrite));
                }
            }
        };
    }

    /// <param name="stride">One in this many requests is sampled.</param>
    private sealed class SamplingWindow(long started, int stride)
    {
        public long Started => started;

        public int Stride => stride;

        /// <summary>The number of sampled requests.</summary>
        public long Requests { get; set; }

        public HeavyHitters<(SampledKey Item, bool IsWrite)> Keys { get; } = new(Counters);

        public HeavyHitters<(SampledClient Item, bool IsWrite)> Clients { get; } = new(Counters);

        public TrafficEstimate Summarize(TimeSpan age) =>
            new((long)age.TotalMilliseconds, HotSpots.Find(Rank(Keys)), Rank(Clients));

        /// <summary>
        /// Estimates the totals from the samples. Items with a single sample are omitted as noise, unless every request
        /// was sampled.
        /// </summary>
        private (T Item, long Reads, long Writes)[] Rank<T>(HeavyHitters<(T Item, bool IsWrite)> hitters)
            where T : notnull =>
            [
                .. hitters
                    .Counts.Where(pair => stride == 1 || pair.Value > 1)
                    .GroupBy(pair => pair.Key.Item)
                    .OrderByDescending(group => group.Sum(pair => pair.Value))
                    .Select(group =>
                        (
                            group.Key,
                            stride * group.Sum(pair => pair.Key.IsWrite ? 0 : pair.Value),
                            stride * group.Sum(pair => pair.Key.IsWrite ? pair.Value : 0)
                        )
                    ),
            ];
    }
}

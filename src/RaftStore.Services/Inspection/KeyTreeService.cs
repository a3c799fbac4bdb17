using DotNext.Threading;
using RaftStore.Kv;
using RaftStore.Kv.Mvcc;
using RaftStore.Services.Overload;

namespace RaftStore.Services.Inspection;

/// <summary>A key, or a prefix that ends with a separator.</summary>
/// <param name="Bytes">The size of the current keys and values; null if it was not measured.</param>
internal sealed record PrefixNode(byte[] Key, bool IsPrefix, long Keys, long? Bytes);

/// <summary>The size of a prefix at a revision, and the largest keys and prefixes below it, largest first.</summary>
internal sealed record PrefixUsage(long Revision, long Keys, long Bytes, IReadOnlyList<PrefixNode> Largest);

/// <summary>
/// Shows keys as a tree. The caller must be allowed to read the whole prefix.
/// Thread-safe.
/// </summary>
internal sealed class KeyTreeService(TimeProvider time) : IDisposable
{
    internal const int MaxLargest = 20;

    /// <summary>
    /// A scan's result is cached for this duration multiplied by the number of keys scanned. For example, a scan of a
    /// million keys is cached for one minute, which keeps scanning well below 1% of a core.
    /// </summary>
    internal static readonly TimeSpan CachedPerKey = TimeSpan.FromMicroseconds(60);

    /// <summary>The maximum number of cached scan results, which is enough for a few open dashboards.</summary>
    private const int MaxCached = 8;

    /// <summary>A page ends once its keys have this many bytes.</summary>
    private const int MaxPageBytes = 256 << 10;

    private readonly AsyncExclusiveLock _scanning = new();
    private volatile CachedPrefixUsage[] _cache = [];

    /// <summary>
    /// Lists one level below a prefix. Listing one entry takes O(log n) time at the latest revision, regardless of the
    /// number of keys below the entry. At an earlier revision, it may scan these keys.
    /// </summary>
    /// <param name="revision">A readable revision above 0.</param>
    /// <param name="from">The first key to consider; empty for the first page.</param>
    /// <param name="splitsAtColons">True if <c>:</c> ends a level, as <c>/</c> always does.</param>
    /// <returns>
    /// The entries, and the value of <paramref name="from"/> for the next page, which is null on the last page.
    /// </returns>
    public static async ValueTask<(List<PrefixNode> Entries, byte[]? Next)> ListAsync(
        KvReader reader,
        long revision,
        byte[] prefix,
        byte[] from,
        int limit,
        bool splitsAtColons,
        Func<ScanTimeSlice> nextSlice
    )
    {
        KvRange all = KvRange.Prefix(prefix);
        List<PrefixNode> entries = [];
        int bytes = 0;
        ReadOnlyMemory<byte>? start = from.AsSpan().SequenceCompareTo(prefix) > 0 ? from : prefix;

        // Each round finds the next key, makes an entry of it or of its subtree, and jumps past that entry.
        while (start is not null)
        {
            RangeQuery rest = new(all with { Start = start.Value }) { Revision = revision };
            if (await FirstAsync(reader, rest, nextSlice) is not { } first)
            {
                break;
            }

            (int length, bool isPrefix) = LevelOf(first.Key, prefix.Length, splitsAtColons);
            byte[] name = first.Key[..length];
            if (entries.Count == limit || bytes >= MaxPageBytes)
            {
                return (entries, name);
            }

            KvRange below = isPrefix ? KvRange.Prefix(name) : KvRange.Only(name);
            long keys = await reader.Read(rest with { Range = below }).CountAsync(nextSlice);
            entries.Add(isPrefix ? new PrefixNode(name, IsPrefix: true, keys, Bytes: null) : first);
            start = below.End;
            bytes += length;
        }

        return (entries, null);
    }

    /// <summary>
    /// Measures a prefix exactly, or returns a cached result. Scans run one at a time, and release the store's lock
    /// every 256 keys.
    /// </summary>
    public async Task<PrefixUsage> MeasureAsync(KvReader reader, byte[] prefix, CancellationToken cancellationToken)
    {
        reader.View.Demand(KvRange.Prefix(prefix));
        if (FindCached(prefix, reader.View.Revision) is { } cached)
        {
            return cached;
        }

        await _scanning.AcquireAsync(cancellationToken);
        try
        {
            if (FindCached(prefix, reader.View.Revision) is { } justMeasured)
            {
                return justMeasured;
            }

            PrefixUsage usage = await ScanAsync(reader, KvRange.Prefix(prefix), cancellationToken);
            _cache =
            [
                new(prefix, usage, time.GetTimestamp()),
                .. _cache.Where(old => !old.Prefix.SequenceEqual(prefix)).Take(MaxCached - 1),
            ];
            return usage;
        }
        finally
        {
            _scanning.Release();
        }
    }

    /// <inheritdoc/>
    public void Dispose() => _scanning.Dispose();

    private async Task<PrefixUsage> ScanAsync(KvReader reader, KvRange range, CancellationToken cancellationToken)
    {
        // Skip the levels that all keys share, such as Kubernetes' "/registry/".
        RangeQuery all = new(range);
        RangeQuery one = all with { Limit = 1, KeysOnly = true };
        ReadOnlySpan<byte> first = reader.Read(one).Items().FirstOrDefault().Key.Span;
        ReadOnlySpan<byte> last = reader.Read(one with { IsDescending = true }).Items().FirstOrDefault().Key.Span;
        int shared = first[..first.CommonPrefixLength(last)].LastIndexOfAny("/:"u8) + 1;
        LargestPrefixTracker parts = new(Math.Max(shared, range.Start.Length));
        RangeCursor cursor = reader.Read(all);
        while (!cursor.VisitSlice(parts.Add))
        {
            // Pause between the slices, so that the scan leaves the store's lock and the processor to others.
            await Task.Delay(TimeSpan.FromMilliseconds(1), time, cancellationToken);
        }

        return parts.Finish(reader.View.Revision);
    }

    private static async ValueTask<PrefixNode?> FirstAsync(
        KvReader reader,
        RangeQuery query,
        Func<ScanTimeSlice> nextSlice
    )
    {
        PrefixNode? first = null;
        await reader
            .Read(query)
            .VisitAsync(nextSlice, (in KvItemSpan item) =>
            {
                first = new PrefixNode(item.Key.ToArray(), IsPrefix: false, Keys: 1, item.Length);
                return false;
            });
        return first;
    }

    /// <summary>
    /// Finds the end of the path segment that follows the prefix in a key. The segment ends at the next separator, or
    /// at the end of the key.
    /// </summary>
    private static (int Length, bool IsPrefix) LevelOf(ReadOnlySpan<byte> key, int prefixLength, bool splitsAtColons)
    {
        int separator = key[prefixLength..].IndexOfAny(splitsAtColons ? "/:"u8 : "/"u8);
        return separator >= 0 ? (prefixLength + separator + 1, true) : (key.Length, false);
    }

    private PrefixUsage? FindCached(byte[] prefix, long revision) =>
        Array
            .Find(_cache, cached =>
                cached.Prefix.SequenceEqual(prefix)
                && (
                    cached.Usage.Revision >= revision
                    || time.GetElapsedTime(cached.Timestamp) < CachedPerKey * cached.Usage.Keys
                )
            )
            ?.Usage;

    private sealed record CachedPrefixUsage(byte[] Prefix, PrefixUsage Usage, long Timestamp);

    /// <summary>
    /// Sums the sizes of sorted keys by subtree. The keys of a subtree arrive consecutively, so the tracker needs
    /// totals only for the current subtree and the largest ones so far.
    /// </summary>
    private sealed class LargestPrefixTracker(int prefixLength)
    {
        private readonly PriorityQueue<PrefixNode, long> _largest = new();

        // The current subtree or key: its name is the first _level.Length bytes of _name, and _part is its size so far.
        private readonly byte[] _name = new byte[HardLimits.MaxKeyBytes];
        private (int Length, bool IsPrefix) _level;
        private (long Keys, long Bytes) _part;
        private (long Keys, long Bytes) _total;

        /// <returns>Always true, so that the scan continues.</returns>
        public bool Add(in KvItemSpan item)
        {
            if (!_level.IsPrefix || !item.Key.StartsWith(_name.AsSpan(0, _level.Length)))
            {
                EndPart();
                _level = LevelOf(item.Key, prefixLength, splitsAtColons: true);
                item.Key[.._level.Length].CopyTo(_name);
            }

            _part = (_part.Keys + 1, _part.Bytes + item.Length);
            return true;
        }

        public PrefixUsage Finish(long revision)
        {
            EndPart();
            return new PrefixUsage(
                revision,
                _total.Keys,
                _total.Bytes,
                [.. _largest.UnorderedItems.OrderByDescending(part => part.Priority).Select(part => part.Element)]
            );
        }

        private void EndPart()
        {
            if (_part.Keys > 0 && (_largest.Count < MaxLargest || _part.Bytes > _largest.Peek().Bytes))
            {
                _largest.Enqueue(
                    new PrefixNode(_name[.._level.Length], _level.IsPrefix, _part.Keys, _part.Bytes),
                    _part.Bytes
                );
            }

            if (_largest.Count > MaxLargest)
            {
                _largest.Dequeue();
            }

            _total = (_total.Keys + _part.Keys, _total.Bytes + _part.Bytes);
            _part = default;
        }
    }
}

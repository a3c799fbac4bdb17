namespace RaftStore.Simulation.Clients;

/// <summary>
/// Records the responses that clients received, and checks two rules: no acknowledged write is lost, and no read
/// returns older data than an earlier response. Every response includes the store's revision, so the order can be
/// checked without a search. Thread-safe.
/// </summary>
/// <remarks>
/// This check finds fewer violations than a search for a linearization would, but it has no false positives.
/// </remarks>
public sealed class AcknowledgedHistory
{
    private readonly Lock _lock = new();
    private readonly List<RecordedWrite> _writes = [];
    private readonly List<RecordedRead> _reads = [];
    private long _revisionObserved;

    /// <summary>The number of operations recorded with a known outcome.</summary>
    public int Count
    {
        get
        {
            lock (_lock)
            {
                return _writes.Count(write => write.Revision >= 0) + _reads.Count;
            }
        }
    }

    /// <summary>Call this just before sending a request.</summary>
    /// <returns>
    /// The highest revision in any response so far; the response to the new request must not have a lower revision.
    /// </returns>
    public long Begin()
    {
        lock (_lock)
        {
            return _revisionObserved;
        }
    }

    /// <summary>Records an acknowledged write.</summary>
    /// <param name="value">The written value, unique among all writes; null for a delete.</param>
    /// <param name="revision">The revision in the response.</param>
    /// <param name="begun">The value that <see cref="Begin"/> returned for this request.</param>
    public void WriteAcknowledged(string key, string? value, long revision, long begun)
    {
        lock (_lock)
        {
            _writes.Add(new RecordedWrite(key, value, revision, begun));
            _revisionObserved = Math.Max(_revisionObserved, revision);
        }
    }

    /// <summary>
    /// Records a write with an unknown outcome. The write may take effect once, at any later time, or never.
    /// </summary>
    public void WriteUnknown(string key, string? value)
    {
        lock (_lock)
        {
            _writes.Add(new RecordedWrite(key, value, -1, -1));
        }
    }

    /// <summary>Records the response to a linearizable read.</summary>
    /// <param name="value">The returned value; null if the key did not exist.</param>
    /// <param name="modRevision">The revision that wrote the returned value; 0 if the key did not exist.</param>
    /// <param name="storeRevision">The store's revision in the response.</param>
    /// <param name="begun">The value that <see cref="Begin"/> returned for this request.</param>
    public void ReadCompleted(string key, string? value, long modRevision, long storeRevision, long begun)
    {
        lock (_lock)
        {
            _reads.Add(new RecordedRead(key, value, modRevision, storeRevision, begun));
            _revisionObserved = Math.Max(_revisionObserved, storeRevision);
        }
    }

    /// <summary>Checks everything recorded so far; best called when no request is in progress.</summary>
    /// <returns>One sentence for each broken rule; empty if all hold.</returns>
    public IReadOnlyList<string> FindViolations()
    {
        lock (_lock)
        {
            List<string> violations = [];
            CheckResponseOrder(violations);
            ILookup<string, RecordedWrite> writes = _writes.ToLookup(write => write.Key, StringComparer.Ordinal);
            foreach (IGrouping<string, RecordedRead> reads in _reads.GroupBy(read => read.Key, StringComparer.Ordinal))
            {
                KeyWriteHistory key = new([.. writes[reads.Key]]);
                foreach (RecordedRead read in reads)
                {
                    if (key.Explain(read) is { } problem)
                    {
                        violations.Add(problem);
                    }
                }
            }

            return violations;
        }
    }

    private void CheckResponseOrder(List<string> violations)
    {
        foreach (RecordedWrite write in _writes)
        {
            // A delete of a missing key creates no revision, so its response may repeat the previous revision.
            if (
                write.Revision >= 0
                && (write.Value is null ? write.Revision < write.Begun : write.Revision <= write.Begun)
            )
            {
                violations.Add(
                    $"the write of {write.Value ?? "nothing"} to {write.Key} got revision {write.Revision}, although revision {write.Begun} had been "
                        + $"returned before it began"
                );
            }
        }

        foreach (
            IGrouping<long, RecordedWrite> same in _writes
                .Where(write => write is { Revision: >= 0, Value: not null })
                .GroupBy(write => write.Revision)
        )
        {
            if (same.Count() > 1)
            {
                violations.Add(
                    $"revision {same.Key} was given to {same.Count()} writes: {string.Join(", ", same.Select(write => $"{write.Key}={write.Value}"))}"
                );
            }
        }

        foreach (RecordedRead read in _reads.Where(read => read.StoreRevision < read.Begun))
        {
            violations.Add(
                $"a read of {read.Key} saw revision {read.StoreRevision}, although revision {read.Begun} had been returned before it began"
            );
        }
    }

    private sealed record RecordedWrite(string Key, string? Value, long Revision, long Begun);

    private sealed record RecordedRead(string Key, string? Value, long ModRevision, long StoreRevision, long Begun);

    /// <summary>The writes of one key: acknowledged writes by revision, and writes with an unknown outcome.</summary>
    private sealed class KeyWriteHistory
    {
        private readonly List<RecordedWrite> _acknowledged;
        private readonly HashSet<string> _unknownValues = [];
        private readonly bool _hasUnknownDelete;

        public KeyWriteHistory(List<RecordedWrite> writes)
        {
            _acknowledged = [.. writes.Where(write => write.Revision >= 0).OrderBy(write => write.Revision)];
            foreach (RecordedWrite write in writes.Where(write => write.Revision < 0))
            {
                _hasUnknownDelete |= write.Value is null;
                if (write.Value is not null)
                {
                    _unknownValues.Add(write.Value);
                }
            }
        }

        public string? Explain(RecordedRead read)
        {
            RecordedWrite? newest = NewestUpTo(read.StoreRevision);
            if (read.Value is null)
            {
                return newest?.Value is null || _hasUnknownDelete
                    ? null
                    : $"{read.Key} was missing at revision {read.StoreRevision}, although {newest.Value} had been acknowledged at revision "
                        + $"{newest.Revision} and nothing deleted it";
            }

            if (newest is not null && newest.Revision > read.ModRevision)
            {
                return $"{read.Key} had {read.Value} of revision {read.ModRevision} at revision {read.StoreRevision}, although "
                    + $"{newest.Value ?? "a delete"} had been acknowledged at revision {newest.Revision}";
            }

            bool isExplained =
                newest is not null && newest.Revision == read.ModRevision
                    ? newest.Value == read.Value
                    : _unknownValues.Contains(read.Value);
            return isExplained
                ? null
                : $"{read.Key} had {read.Value} of revision {read.ModRevision}, which no write explains";
        }

        private RecordedWrite? NewestUpTo(long revision)
        {
            int low = 0;
            int high = _acknowledged.Count;
            while (low < high)
            {
                int middle = (low + high) / 2;
                if (_acknowledged[middle].Revision <= revision)
                {
                    low = middle + 1;
                }
                else
                {
                    high = middle;
                }
            }

            return low == 0 ? null : _acknowledged[low - 1];
        }
    }
}

using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Migration;

/// <summary>Copies an etcd cluster into another store, mirrors changes until the cutover, and then compares both stores.</summary>
/// <remarks>Locks and elections order their waiters by create revision. To keep the waiters of a lock or an election in order, the import creates the keys of
/// each directory in their original order. A key's directory is its prefix up to the last slash.</remarks>
internal sealed class EtcdImport(Session session, EtcdClient source, EtcdClient target, EtcdKeyRange range, LeaseMirror leases)
{
    /// <summary>The maximum number of keys per transaction; etcd allows at most 128 operations.</summary>
    private const int MaxBatchKeys = 100;

    /// <summary>How many groups of directories are copied at the same time.</summary>
    private const int Parallelism = 16;

    /// <summary>How many times to recheck keys that differ. A key can differ temporarily, while its latest change is still being copied.</summary>
    private const int MaxComparisons = 10;

    /// <summary>The maximum number of differing keys to recheck.</summary>
    private const int MaxDifferences = 1000;

    private static readonly TimeSpan MergePeriod = TimeSpan.FromMilliseconds(50);

    /// <summary>The source store counts as idle after this long without a change.</summary>
    private static readonly TimeSpan QuietTime = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan ComparisonDelay = TimeSpan.FromMilliseconds(300);

    private readonly ProgressTimer _progress = new();
    private long _copied;

    /// <summary>How many keys were copied.</summary>
    public long Copied => Volatile.Read(ref _copied);

    /// <summary>Copies every key.</summary>
    /// <param name="sourceRevision">The source store's revision. The target's revision is raised well above the source's before the keys are copied.</param>
    public async Task CopyAsync(ChangeFeed feed, long sourceRevision, bool deletesOthers, CancellationToken cancellationToken)
    {
        List<KeyValue> keys = await ListAsync(source, cancellationToken);
        await DeleteOthersAsync(keys, deletesOthers, cancellationToken);
        await BumpRevisionAsync(sourceRevision, cancellationToken);
        session.Note($"copying {TextFormat.Count(keys.Count, "key")}");
        keys.Sort((left, right) =>
            left.CreateRevision.CompareTo(right.CreateRevision) is var order and not 0 ? order : left.Key.Span.SequenceCompareTo(right.Key.Span));
        Task copying = Task.WhenAll(keys
            .GroupBy(key => unchecked((uint)KeyComparer.Instance.GetHashCode(CreationOrderGuard.DirectoryOf(key.Key))) % Parallelism)
            .Select(lane => CopyAsync([.. lane.Select(key => key.Key)], cancellationToken)));
        while (!copying.IsCompleted)
        {
            await Task.WhenAny(copying, Task.Delay(MergePeriod, CancellationToken.None));
            feed.Merge();
            Show($"copied {Copied} of {TextFormat.Count(keys.Count, "key")}");
        }

        await copying;
    }

    /// <summary>Checks that the source store is idle, and copies the end of its leases. Those of stopped clients expire, so the deletion of a leased key is no
    /// sign of a writer.</summary>
    /// <returns>False if clients still write to the source store.</returns>
    public async Task<bool> TryFinishAsync(ChangeFeed feed, CancellationToken cancellationToken)
    {
        await Task.Delay(QuietTime, cancellationToken);
        feed.Merge();
        while (feed.Waiting > 0)
        {
            List<Event> changes = feed.Take(MaxBatchKeys);
            if (changes.Exists(change => change.Type != EventType.Delete))
            {
                return false;
            }

            List<KeyValue> copies = await ReadAsync(target, changes.ConvertAll(change => change.Kv!.Key), cancellationToken);
            if (copies.Exists(copy => copy.Lease == 0))
            {
                return false;
            }

            await WriteAsync(changes, cancellationToken);
        }

        await leases.RevokeEndedAsync(cancellationToken);
        return true;
    }

    /// <summary>Copies changes until cancellation.</summary>
    public async Task FollowAsync(ChangeFeed feed, CancellationToken cancellationToken)
    {
        while (!cancellationToken.IsCancellationRequested)
        {
            try
            {
                await feed.WaitAsync(cancellationToken);
            }
            catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
            {
                return;
            }

            await WriteAsync(feed.Take(MaxBatchKeys), CancellationToken.None);
            Show($"followed {TextFormat.Count(feed.Seen, "change")}, {feed.Waiting} waiting");
        }
    }

    /// <summary>Compares the stores. Changes are still copied during the comparison.</summary>
    /// <returns>The keys that still differ between the two stores.</returns>
    public async Task<List<ComparedKey>> CompareAsync(ChangeFeed feed, CancellationToken cancellationToken)
    {
        await CatchUpAsync(feed, cancellationToken);
        IAsyncEnumerable<ComparedKey> pairs = StoreKeyComparison.PairAsync(
            KeyPager.ListAsync(source, range.ToRequest(), cancellationToken),
            KeyPager.ListAsync(target, range.ToRequest(), cancellationToken),
            cancellationToken);
        List<ComparedKey> different = await pairs.Where(pair => !pair.AreEqual).Take(MaxDifferences).ToListAsync(cancellationToken);
        for (int i = 0; i < MaxComparisons && different.Count > 0; i++)
        {
            await Task.Delay(ComparisonDelay, cancellationToken);
            await CatchUpAsync(feed, cancellationToken);
            different = await CompareAsync(different.ConvertAll(pair => pair.Key), cancellationToken);
        }

        return different;
    }

    /// <summary>Raises the target store's revision, so that the target treats every revision number of the source as compacted. A client that tries to resume
    /// from a revision of the source gets a compaction error, and must reload all keys.</summary>
    private async Task BumpRevisionAsync(long sourceRevision, CancellationToken cancellationToken)
    {
        try
        {
            long revision = await session.Client.Maintenance.BumpRevisionAsync(sourceRevision, cancellationToken);
            session.Note($"revisions continue from {revision}, and all earlier ones are compacted");
        }
        catch (Client.RaftStoreException refused) when (refused.Status is 403 or 404)
        {
            session.Note($"{target.Name} did not raise its revision above {sourceRevision}. Restart every program that remembers revisions after the move, "
                + (refused.IsDenied
                    ? "or import as a user who may change settings" : "or restore the copy with etcdutl snapshot restore --bump-revision N --mark-compacted"));
        }
    }

    private async Task CopyAsync(List<ReadOnlyMemory<byte>> keys, CancellationToken cancellationToken)
    {
        int batchKeys = 1;
        for (int done = 0; done < keys.Count;)
        {
            List<ReadOnlyMemory<byte>> some = keys.GetRange(done, Math.Min(batchKeys, keys.Count - done));
            List<KeyValue> items = await ReadAsync(source, some, cancellationToken);
            done += some.Count;
            await WriteAsync(items.ConvertAll(item => new Event { Kv = item }), cancellationToken);
            Interlocked.Add(ref _copied, items.Count);
            batchKeys = (int)Math.Clamp(some.Count * (long)KeyPager.PageBytes / (1 + items.Sum(item => (long)item.Value.Length)), 1, MaxBatchKeys);
        }
    }

    private async Task CatchUpAsync(ChangeFeed feed, CancellationToken cancellationToken)
    {
        for (feed.Merge(); feed.Waiting > 0; feed.Merge())
        {
            await WriteAsync(feed.Take(MaxBatchKeys), cancellationToken);
        }
    }

    private async Task<List<ComparedKey>> CompareAsync(List<ReadOnlyMemory<byte>> keys, CancellationToken cancellationToken)
    {
        List<ComparedKey> different = [];
        foreach (ReadOnlyMemory<byte>[] some in keys.Chunk(MaxBatchKeys))
        {
            Dictionary<ReadOnlyMemory<byte>, KeyValue> copies = (await ReadAsync(target, [.. some], cancellationToken))
                .ToDictionary(item => item.Key, KeyComparer.Instance);
            Dictionary<ReadOnlyMemory<byte>, KeyValue> originals = (await ReadAsync(source, [.. some], cancellationToken))
                .ToDictionary(item => item.Key, KeyComparer.Instance);
            different.AddRange(some.Select(key => new ComparedKey(originals.GetValueOrDefault(key), copies.GetValueOrDefault(key)))
                .Where(pair => !pair.AreEqual));
        }

        return different;
    }

    private async Task<List<KeyValue>> ListAsync(EtcdClient store, CancellationToken cancellationToken) =>
        await KeyPager.ListAsync(store, range.ToRequest(keysOnly: true), cancellationToken).ToListAsync(cancellationToken);

    /// <summary>Deletes the keys that exist only in the target store. Without <c>--delete</c>, an extra key in the target store is an error.</summary>
    private async Task DeleteOthersAsync(List<KeyValue> keys, bool deletesOthers, CancellationToken cancellationToken)
    {
        HashSet<ReadOnlyMemory<byte>> known = new(keys.Select(key => key.Key), KeyComparer.Instance);
        List<KeyValue> others = (await ListAsync(target, cancellationToken)).FindAll(key => !known.Contains(key.Key));
        if (others.Count > 0 && !deletesOthers)
        {
            throw new UsageException(
                $"{target.Name} has {TextFormat.Count(others.Count, "key")} that {source.Name} does not have, "
                + $"such as '{TerminalEscaper.Line(others[0].Key.Span)}'. "
                + "Import into an empty cluster, or add --delete to delete such keys");
        }

        foreach (KeyValue[] some in others.Chunk(MaxBatchKeys))
        {
            await WriteAsync([.. some.Select(key => new Event { Type = EventType.Delete, Kv = key })], cancellationToken);
        }
    }

    private static async Task<List<KeyValue>> ReadAsync(EtcdClient store, List<ReadOnlyMemory<byte>> keys, CancellationToken cancellationToken)
    {
        TxnRequest gets = new() { Success = keys.ConvertAll(key => new RequestOp { RequestRange = new RangeRequest { Key = key } }) };
        TxnResponse response = await store.CallAsync(EtcdMethods.Txn, gets, cancellationToken);
        return [.. response.Responses!.SelectMany(response => response.ResponseRange!.Kvs ?? [])];
    }

    /// <summary>Applies changes to the target store, in transactions of limited size. Each key must occur only once.</summary>
    private async Task WriteAsync(List<Event> changes, CancellationToken cancellationToken)
    {
        List<RequestOp> batch = [];
        CreationOrderGuard order = new();
        long bytes = 0;
        foreach (Event change in changes)
        {
            KeyValue item = change.Kv!;
            if (batch.Count > 0 && (bytes + item.Value.Length > KeyPager.PageBytes || !order.Allows(item.Key)))
            {
                await SendAsync(batch, cancellationToken);
                order = new CreationOrderGuard();
                bytes = 0;
            }

            order.Add(item.Key);

            bytes += item.Key.Length + item.Value.Length;
            batch.Add(change.Type == EventType.Delete
                ? new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = item.Key } }
                : new RequestOp
                {
                    RequestPut = new PutRequest { Key = item.Key, Value = item.Value, Lease = await leases.CopyAsync(item.Lease, cancellationToken) },
                });
        }

        await SendAsync(batch, cancellationToken);
    }

    private async Task SendAsync(List<RequestOp> batch, CancellationToken cancellationToken)
    {
        try
        {
            if (batch is [{ RequestPut: { } alone }])
            {
                // Send a single put without a transaction, because the transaction's overhead could exceed the request size limit.
                await target.CallAsync(EtcdMethods.Put, alone, cancellationToken);
            }
            else if (batch.Count > 0)
            {
                await target.CallAsync(EtcdMethods.Txn, new TxnRequest { Success = batch }, cancellationToken);
            }
        }
        catch (EtcdException e) when (e.Code == StatusCode.InvalidArgument && batch is [{ RequestPut: { } tooLarge }])
        {
            throw new EtcdException(
                $"the value of '{TerminalEscaper.Line(tooLarge.Key.Span)}' has {tooLarge.Value.Length} bytes, more than the cluster allows. "
                + "Raise the limit with kvctl settings set valueBytesMax=16MiB, and run the same command again", e.Code);
        }

        batch.Clear();
    }

    private void Show(string progress)
    {
        if (_progress.TryPass())
        {
            session.Note(progress);
        }
    }
}

/// <summary>Ensures that keys with the same parent path are created in their original order. Keys that one transaction creates share a revision, so they are
/// ordered by name. A batch preserves the creation order only if the names in each directory are ascending.</summary>
internal sealed class CreationOrderGuard
{
    private readonly Dictionary<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>> _last = new(KeyComparer.Instance);

    /// <summary>Returns the key's prefix up to and including its last slash.</summary>
    public static ReadOnlyMemory<byte> DirectoryOf(ReadOnlyMemory<byte> key) => key[..(key.Span.LastIndexOf((byte)'/') + 1)];

    /// <summary>True if adding the key to the current transaction preserves the creation order.</summary>
    public bool Allows(ReadOnlyMemory<byte> key) =>
        !_last.TryGetValue(DirectoryOf(key), out ReadOnlyMemory<byte> last) || last.Span.SequenceCompareTo(key.Span) < 0;

    public void Add(ReadOnlyMemory<byte> key) => _last[DirectoryOf(key)] = key;
}

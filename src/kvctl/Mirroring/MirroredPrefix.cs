using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Kvctl.Migration;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Mirroring;

/// <summary>Reads and watches the mirrored prefix in one cluster, either the source or the destination. Listings and watches omit checkpoint keys.</summary>
internal abstract class MirroredPrefix(IEtcdClient store, byte[] prefix)
{
    public IEtcdClient Store => store;

    public byte[] Prefix => prefix;

    public EtcdKeyRange Range { get; } = EtcdKeyRange.OfPrefix(prefix);

    /// <summary>Reads the cluster's id and its current revision, linearizably. The request needs no permission outside the mirrored prefix.</summary>
    public async Task<ResponseHeader> ProbeAsync(CancellationToken cancellationToken) =>
        (await store.CallAsync(EtcdMethods.Range, new RangeRequest { Key = Range.Key, CountOnly = true }, cancellationToken)).Header!;

    /// <summary>Lists the keys that a request selects.</summary>
    public IAsyncEnumerable<KeyValue> ListAsync(RangeRequest request, CancellationToken cancellationToken) =>
        KeyPager.ListAsync(store, request, cancellationToken).Where(item => !MirrorKeys.Contains(item.Key.Span));

    /// <summary>Watches the prefix.</summary>
    /// <param name="maxBytes">The maximum total size of one revision's changes. If a revision is too large, the watch delivers only one of its
    /// changes.</param>
    /// <param name="wantsPrevious">True if each change must include the version that it replaces.</param>
    public IRevisionFeed Watch(long after, long maxBytes, bool wantsPrevious = false) =>
        store.Watch(Range, new RevisionAssembler(after, maxBytes, key => MirrorKeys.Contains(key.Span)) { WantsPrevious = wantsPrevious });
}

/// <summary>The mirrored prefix in the source cluster, which the mirror only reads.</summary>
internal sealed class MirrorSource(IEtcdClient store, byte[] prefix) : MirroredPrefix(store, prefix);

/// <summary>The destination of a mirror: the prefix and its checkpoint.</summary>
internal sealed class MirrorDestination(IEtcdClient store, byte[] prefix) : MirroredPrefix(store, prefix)
{
    /// <summary>The maximum number of operations in one transaction. The store allows at most 128 operations in a nested transaction and its enclosing
    /// transactions together. With 16 operations per level, transactions can be nested seven levels deep, which is enough for 268 million operations.</summary>
    private const int FanOut = 16;

    /// <summary>The maximum number of attempts in <see cref="UpdateAsync"/>. Updating the checkpoint usually takes at most two attempts.</summary>
    private const int MaxAttempts = 20;

    private readonly byte[] _key = [.. MirrorKeys.Prefix, .. prefix];

    /// <summary>The checkpoint's key, for messages.</summary>
    public string CheckpointKey => TerminalEscaper.Line(_key);

    /// <summary>Packs operations into nested transactions, which the store applies in one revision. No two of the operations may change the same key.</summary>
    public static List<RequestOp> Nest(List<RequestOp> operations) => operations.Count <= FanOut
        ? operations : Nest([.. operations.Chunk(FanOut).Select(some => new RequestOp { RequestTxn = new TxnRequest { Success = [.. some] } })]);

    /// <summary>Reads the checkpoint; <see cref="MirrorCheckpoint.None"/> if there is none.</summary>
    /// <param name="revision">The destination's revision to read at; 0 for the current one.</param>
    /// <exception cref="MirrorException">The checkpoint cannot be decoded.</exception>
    public async Task<(MirrorCheckpoint Checkpoint, ResponseHeader Header)> ReadAsync(long revision, CancellationToken cancellationToken)
    {
        RangeResponse read = await Store.CallAsync(EtcdMethods.Range, new RangeRequest { Key = _key, Revision = revision }, cancellationToken);
        if (read.Kvs is not [var stored])
        {
            return (MirrorCheckpoint.None, read.Header!);
        }

        MirrorCheckpoint checkpoint = MirrorCheckpoint.Parse(stored.Value.Span)
            ?? throw new MirrorException($"this kvctl cannot read the checkpoint '{CheckpointKey}'. Use the version that wrote it, or delete that key");
        return (checkpoint with { ModRevision = stored.ModRevision }, read.Header!);
    }

    /// <summary>Atomically writes the checkpoint and applies the changes, if the stored checkpoint is unchanged since it was read. A duplicate or delayed
    /// request has no effect, because the stored checkpoint no longer matches.</summary>
    /// <param name="next">The checkpoint to write. The new checkpoint must be derived from the last checkpoint read or written.</param>
    /// <returns>The new checkpoint.</returns>
    /// <exception cref="EtcdException">The stored checkpoint has changed since it was read (<see cref="StatusCode.Aborted"/>). An earlier attempt of the same
    /// call may have changed the checkpoint.
    /// </exception>
    public async Task<MirrorCheckpoint> CommitAsync(MirrorCheckpoint next, List<RequestOp> changes, CancellationToken cancellationToken)
    {
        TxnRequest request = new()
        {
            Compare = [new Compare { Key = _key, Target = CompareTarget.Mod, ModRevision = next.ModRevision }],
            Success = [new RequestOp { RequestPut = new PutRequest { Key = _key, Value = next.Encode() } }, .. Nest(changes)],
        };
        TxnResponse response = await Store.CallAsync(EtcdMethods.Txn, request, cancellationToken);
        return response.Succeeded
            ? next with { ModRevision = response.Header!.Revision }
            : throw new EtcdException("the checkpoint has changed since it was read", StatusCode.Aborted);
    }

    /// <summary>Lists the leases that the keys of the prefix are attached to, and counts all its keys.</summary>
    public async Task<(HashSet<long> Leases, long Keys)> ListLeasesInUseAsync(CancellationToken cancellationToken)
    {
        (HashSet<long> leases, long keys) = ([], 0);
        await foreach (KeyValue item in ListAsync(Range.ToRequest(keysOnly: true), cancellationToken))
        {
            leases.Add(item.Lease);
            keys++;
        }

        leases.Remove(0);
        return (leases, keys);
    }

    /// <summary>Deletes the keys, the checkpoint and the placeholder leases. The caller must first stop all mirrors from writing.</summary>
    public async Task DeleteAsync(CancellationToken cancellationToken)
    {
        MirrorCheckpoint fenced = (await ReadAsync(revision: 0, cancellationToken)).Checkpoint;
        await Store.CallAsync(EtcdMethods.DeleteRange, new DeleteRangeRequest { Key = Range.Key, RangeEnd = Range.End }, cancellationToken);
        await new LeasePromotion(this, fenced).RunAsync(_ => { }, cancellationToken);
        await Store.CallAsync(EtcdMethods.DeleteRange, new DeleteRangeRequest { Key = _key }, cancellationToken);
    }

    /// <summary>Updates the checkpoint, and retries if a running mirror writes it first.</summary>
    /// <param name="change">Computes the new checkpoint from the current checkpoint and the destination's revision. Must be idempotent.</param>
    /// <exception cref="MirrorException">Every attempt conflicted with a write by a mirror.</exception>
    public async Task<MirrorCheckpoint> UpdateAsync(Func<MirrorCheckpoint, long, MirrorCheckpoint> change, CancellationToken cancellationToken)
    {
        for (int attempt = 0; attempt < MaxAttempts; attempt++)
        {
            (MirrorCheckpoint current, ResponseHeader header) = await ReadAsync(revision: 0, cancellationToken);
            try
            {
                return await CommitAsync(change(current, header.Revision), [], cancellationToken);
            }
            catch (EtcdException e) when (e.Code == StatusCode.Aborted)
            {
                // A busy mirror writes the checkpoint so often that simply retrying the update would always fail. Rewrite the checkpoint with its current
                // value, so that the mirror's next transaction fails and the mirror backs off.
                TxnRequest touch = new()
                {
                    Compare = [new Compare { Key = _key, Result = CompareResult.Greater, Target = CompareTarget.Version }],
                    Success = [new RequestOp { RequestPut = new PutRequest { Key = _key, IgnoreValue = true } }],
                };
                await Store.CallAsync(EtcdMethods.Txn, touch, cancellationToken);
            }
        }

        throw new MirrorException("a running mirror changes the checkpoint too often. Stop it, and run this command again", ExitCode.Unavailable);
    }
}

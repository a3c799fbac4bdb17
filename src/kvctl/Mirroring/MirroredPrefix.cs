using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Kvctl.Migration;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Mirroring;

/// <summary>A prefix in one store, without the checkpoints that it may contain.</summary>
internal abstract class MirroredPrefix(IEtcdClient store, byte[] prefix)
{
    public IEtcdClient Store => store;

    public byte[] Prefix => prefix;

    public EtcdKeyRange Range { get; } = EtcdKeyRange.OfPrefix(prefix);

    /// <summary>Reads the cluster's id and its current revision, linearizably. It needs permission only for the prefix.</summary>
    public async Task<ResponseHeader> ProbeAsync(CancellationToken cancellationToken) =>
        (await store.CallAsync(EtcdMethods.Range, new RangeRequest { Key = Range.Key, CountOnly = true }, cancellationToken)).Header!;

    /// <summary>Lists the keys that a request selects.</summary>
    public IAsyncEnumerable<KeyValue> ListAsync(RangeRequest request, CancellationToken cancellationToken) =>
        KeyPager.ListAsync(store, request, cancellationToken).Where(item => !MirrorKeys.Contains(item.Key.Span));

    /// <summary>Watches the prefix.</summary>
    /// <param name="maxBytes">Of a larger revision, only the first change is kept.</param>
    public IRevisionFeed Watch(long after, long maxBytes) => store.Watch(Range, new RevisionAssembler(after, maxBytes, key => MirrorKeys.Contains(key.Span)));
}

/// <summary>The source of a mirror. It is only read.</summary>
internal sealed class Source(IEtcdClient store, byte[] prefix) : MirroredPrefix(store, prefix);

/// <summary>The destination of a mirror: the prefix and its checkpoint.</summary>
internal sealed class Destination(IEtcdClient store, byte[] prefix) : MirroredPrefix(store, prefix)
{
    /// <summary>The length of a list of operations. Along each path through nested transactions, the lengths may add up to 128. So lists of 16 allow seven
    /// levels, or 268 million operations.</summary>
    private const int FanOut = 16;

    /// <summary>How often <see cref="UpdateAsync"/> tries. The second attempt usually succeeds.</summary>
    private const int MaxAttempts = 20;

    private readonly byte[] _key = [.. MirrorKeys.Prefix, .. prefix];

    /// <summary>The checkpoint's key, for messages.</summary>
    public string CheckpointKey => Escaper.Line(_key);

    /// <summary>Packs operations into nested transactions, which the store applies in one revision. No key may be changed twice.</summary>
    public static List<RequestOp> Nest(List<RequestOp> operations) => operations.Count <= FanOut
        ? operations : Nest([.. operations.Chunk(FanOut).Select(some => new RequestOp { RequestTxn = new TxnRequest { Success = [.. some] } })]);

    /// <summary>Reads the checkpoint; <see cref="Checkpoint.None"/> if there is none.</summary>
    /// <param name="revision">The destination's revision to read at; 0 for the current one.</param>
    /// <exception cref="MirrorException">The checkpoint cannot be decoded.</exception>
    public async Task<(Checkpoint Checkpoint, ResponseHeader Header)> ReadAsync(long revision, CancellationToken cancellationToken)
    {
        RangeResponse read = await Store.CallAsync(EtcdMethods.Range, new RangeRequest { Key = _key, Revision = revision }, cancellationToken);
        if (read.Kvs is not [var stored])
        {
            return (Checkpoint.None, read.Header!);
        }

        Checkpoint checkpoint = Checkpoint.Parse(stored.Value.Span)
            ?? throw new MirrorException($"this kvctl cannot read the checkpoint '{CheckpointKey}'. Use the version that wrote it, or delete that key");
        return (checkpoint with { ModRevision = stored.ModRevision }, read.Header!);
    }

    /// <summary>Replaces a checkpoint and applies changes, atomically, unless the checkpoint has been replaced already. So a request that is repeated or
    /// delayed changes nothing.</summary>
    /// <param name="next">A changed copy of the checkpoint that was last read or written.</param>
    /// <returns>The new checkpoint.</returns>
    /// <exception cref="EtcdException">With <see cref="StatusCode.Aborted"/> if the checkpoint was replaced, possibly by an earlier attempt of this call.
    /// </exception>
    public async Task<Checkpoint> CommitAsync(Checkpoint next, List<RequestOp> changes, CancellationToken cancellationToken)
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

    /// <summary>Deletes the keys, the checkpoint and the placeholder leases. No mirror may write any more.</summary>
    public async Task DeleteAsync(CancellationToken cancellationToken)
    {
        long[] ttls = (await ReadAsync(revision: 0, cancellationToken)).Checkpoint.Ttls;
        await Store.CallAsync(EtcdMethods.DeleteRange, new DeleteRangeRequest { Key = Range.Key, RangeEnd = Range.End }, cancellationToken);
        await new LeasePlaceholders(this, ttls).StartAsync(cancellationToken);
        await Store.CallAsync(EtcdMethods.DeleteRange, new DeleteRangeRequest { Key = _key }, cancellationToken);
    }

    /// <summary>Changes the checkpoint, even while a mirror keeps replacing it.</summary>
    /// <param name="change">Gets the checkpoint and the destination's revision. It may be called again, also with its own result.</param>
    /// <exception cref="MirrorException">A mirror replaced the checkpoint before every attempt.</exception>
    public async Task<Checkpoint> UpdateAsync(Func<Checkpoint, long, Checkpoint> change, CancellationToken cancellationToken)
    {
        for (int attempt = 0; attempt < MaxAttempts; attempt++)
        {
            (Checkpoint current, ResponseHeader header) = await ReadAsync(revision: 0, cancellationToken);
            try
            {
                return await CommitAsync(change(current, header.Revision), [], cancellationToken);
            }
            catch (EtcdException e) when (e.Code == StatusCode.Aborted)
            {
                // A busy mirror would always be faster. Rewriting the checkpoint unchanged makes its next transaction fail, and then it pauses.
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

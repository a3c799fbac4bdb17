using System.Collections.Immutable;
using RaftStore.Kv.Locks;

namespace RaftStore.Kv.Tables;

/// <summary>
/// The claims (places in a lock's queue) that several lock requests share, each with the log index of the last of them.
/// Only that request may withdraw the claim (ADR 48). The claim's key cannot hold this fact, because a repeated request
/// must not make a revision.
/// </summary>
internal sealed class SharedClaimTable : StateTable
{
    private SharedClaimsView _view = new(ImmutableSortedDictionary<(long Token, long Lease), long>.Empty, sum: 0);

    /// <inheritdoc/>
    internal override long StoredBytes => _view.Count * (TableView.RecordHeaderBytes + SharedClaimsView.RecordBytes);

    /// <inheritdoc cref="SharedClaimsView.LastRequestOf"/>
    internal long LastRequestOf(LockClaim claim) => _view.LastRequestOf(claim);

    /// <summary>Records that the request at a log index has found an existing claim.</summary>
    internal void Set(long token, long lease, long request)
    {
        Remove(token, lease);
        _view = new SharedClaimsView(
            _view.Requests.Add((token, lease), request),
            unchecked(_view.Hash + HashOf(token, lease, request))
        );
    }

    /// <summary>Forgets a claim that has ended.</summary>
    internal void Remove(long token, long lease)
    {
        if (_view.Requests.TryGetValue((token, lease), out long request))
        {
            _view = new SharedClaimsView(
                _view.Requests.Remove((token, lease)),
                unchecked(_view.Hash - HashOf(token, lease, request))
            );
        }
    }

    internal override TableView Freeze() => _view;

    internal override bool TryRestore(ReadOnlySpan<byte> record)
    {
        if (record.Length != SharedClaimsView.RecordBytes)
        {
            return false;
        }

        long token = record.FieldAt(0);
        long lease = record.FieldAt(1);
        long request = record.FieldAt(2);
        Set(token, lease, request);
        return token > 0 && lease != 0 && request > 0;
    }

    private static UInt128 HashOf(long token, long lease, long request) =>
        Hash128.Of([(ulong)token, unchecked((ulong)lease), (ulong)request]);
}

/// <summary>
/// The shared claims as of one applied index. Each record is three i64: the claim's token, its lease, and the last
/// request's log index.
/// </summary>
public sealed class SharedClaimsView : TableView
{
    internal const int RecordBytes = 24;

    internal SharedClaimsView(ImmutableSortedDictionary<(long Token, long Lease), long> requests, UInt128 sum)
    {
        Requests = requests;
        Hash = sum;
    }

    internal ImmutableSortedDictionary<(long Token, long Lease), long> Requests { get; }

    internal override uint Id => 12;

    internal override UInt128 Hash { get; }

    internal override long Count => Requests.Count;

    /// <summary>
    /// The log index of the last request that found a claim in the queue; 0 if only its creator has asked for it.
    /// </summary>
    public long LastRequestOf(LockClaim claim) => Requests.GetValueOrDefault((claim.Token, claim.Lease));

    internal override IEnumerable<ReadOnlyMemory<byte>> Records()
    {
        byte[] record = new byte[RecordBytes];
        foreach (((long token, long lease), long request) in Requests)
        {
            record.WriteFields(token, lease, request);
            yield return record;
        }
    }
}

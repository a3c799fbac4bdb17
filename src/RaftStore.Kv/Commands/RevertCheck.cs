using System.Collections;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.State;
using RaftStore.Kv.Tables;

namespace RaftStore.Kv.Commands;

/// <summary>
/// Checks a <see cref="RevertCommand"/> before it changes anything: its condition, and the permissions, limits and
/// quotas of its effects.
/// </summary>
/// <remarks>
/// For each key, <c>target</c> is its version at the revision to return to, or null if it did not exist then.
/// <c>current</c> is its newest version, which may be a tombstone. The caller passes each key to <see cref="Add"/>, may
/// then run <see cref="CheckLostHistory"/>, and gets the verdict from <see cref="Finish"/>.
/// </remarks>
internal sealed class RevertCheck(ApplyContext entry, RevertCommand command)
{
    /// <summary>How far the notes of reverts within retentions may take a full store beyond its quota.</summary>
    private const int NoteGraceBytes = 32 << 10;

    /// <summary>A reverted key is found and compared twice, and then written.</summary>
    private const int KeyCost = 8;

    /// <summary>Comparing, decoding and hashing this many bytes costs 1.</summary>
    private const int BytesPerCost = 128;

    private readonly KvState _state = entry.State;
    private readonly SortedDictionary<QuotaTable.QuotaUsageMeter, QuotaUsageDelta> _usage = new(
        QuotaTable.InnermostFirst
    );
    private KvResult? _refusal;

    // From version 20, the revert's note adds to the live data.
    private readonly long _noteBytes =
        entry.State.Rules < RulesVersion.V20 ? 0 : (entry.State.Note ?? new(Message: null)).ChargedBytes;

    // What the revert does to the store: the net growth of the live data, the size of the versions that it puts, and
    // the growth of the history by replaced versions and tombstones.
    private long _growthBytes;
    private long _putBytes;
    private long _historyBytes;

    // The size of the smallest retention of a reverted key; 0 if one of them has none.
    private long _retainedBytes = long.MaxValue;

    internal long Puts { get; private set; }

    internal long Deletes { get; private set; }

    /// <summary>The size of the added keys and their values at the target revision.</summary>
    internal long TargetBytes { get; private set; }

    /// <summary>The bytes that history may take after the revert.</summary>
    private long HistoryRoomBytes =>
        Math.Clamp(
            _state.FreeBytes - _state.SharedNoteBytes - _growthBytes - _noteBytes,
            0,
            _state.Limits.MaxHistoryBytes
        );

    /// <summary>
    /// True if a revert writes a key, given its version at the target revision and its newest version.
    /// </summary>
    internal static bool IsReverted(KeyVersion? target, KeyVersion current) =>
        !DiffScan.HasLease(target, current) && DiffScan.Differs(target, current);

    /// <summary>
    /// What a revert pays for a key that was written after the target revision; see <see cref="CostMeter"/>.
    /// </summary>
    internal static int CostOf(KeyVersion? target, KeyVersion current) =>
        CostOf(target?.StoredBytes ?? current.Key.Length);

    /// <inheritdoc cref="CostOf(KeyVersion?, KeyVersion)"/>
    internal static int CostOf(int bytes) => KeyCost + (bytes / BytesPerCost);

    /// <summary>
    /// How much a revert may restore. No history is dropped before its entry ends, so the values need memory beside
    /// their old versions.
    /// </summary>
    /// <param name="unusedBytes">The part of the quota that neither keys nor history use.</param>
    internal static long MaxPutBytes(KvLimits limits, long unusedBytes) =>
        Math.Max(0, unusedBytes) + TransactionCost.PutBytesLimit(limits);

    /// <summary>True if a key fails the condition of a revert.</summary>
    internal static bool HasChanged(VersionStore store, long since, KeyVersion? target, KeyVersion current) =>
        current.ModRevision > since && !IsAlwaysLeased(store, since, target, current);

    /// <returns>False if the revert is refused.</returns>
    internal bool Charge(long cost)
    {
        entry.Meter.Charge(cost);
        if (entry.Meter.IsExceeded)
        {
            _refusal = entry.Meter.Refusal(_state.Revision);
        }

        return _refusal is null;
    }

    /// <summary>Adds a key that was written after the target revision.</summary>
    /// <returns>False if the revert is refused.</returns>
    internal bool Add(KeyVersion? target, KeyVersion current)
    {
        TargetBytes += target?.StoredBytes ?? 0;
        if (!Charge(CostOf(target, current)))
        {
            return false;
        }

        if (!entry.Permissions.MayRead(current.Key))
        {
            _refusal = entry.Unchanged(KvStatus.Forbidden);
        }
        else if (!command.Reaches(_state.Past, current.Key))
        {
            _refusal = entry.Unchanged(KvStatus.AlreadyCompacted);
        }
        else if (HasChanged(_state.Versions, command.UnchangedSince, target, current))
        {
            _refusal = entry.Unchanged(KvStatus.RangeChanged) with { Version = current.ModRevision };
        }
        else if (IsReverted(target, current))
        {
            if (!entry.Permissions.MayWrite(current.Key))
            {
                _refusal = entry.Unchanged(KvStatus.Forbidden);
            }
            else if (
                target is { } old
                && (
                    old.Key.Length > _state.Limits.MaxKeyBytes || old.AsSpan().ValueLength > _state.Limits.MaxValueBytes
                )
            )
            {
                _refusal = entry.Unchanged(KvStatus.TooLarge);
            }

            _retainedBytes = Math.Min(_retainedBytes, _state.Retained.Current.Find(current.Key)?.MaxBytes ?? 0);
            Count(current.Key, current.IsTombstone ? null : current, target);
        }

        return _refusal is null;
    }

    /// <summary>
    /// Refuses a revert that undoes only part of a revision and pushes that revision out of the history, because the
    /// other part could then never be undone. Call this after the last key. It runs lazily, one step per yield.
    /// </summary>
    /// <param name="range">The revert's keys.</param>
    /// <param name="to">The revert's target revision.</param>
    internal IEnumerable CheckLostHistory(KvRange range, long to)
    {
        if (_refusal is not null || Puts + Deletes == 0)
        {
            yield break;
        }

        // The last revisions with a key inside the range, and with one outside. They start out different.
        long inside = -1;
        long outside = -2;
        int events = 0;

        // Walk the history that would be pushed out. Only revisions after "to", up to "unchangedSince", are undone.
        foreach (KeyVersion lost in _state.EventsToDrop(_state.HistoryBytes + _historyBytes - HistoryRoomBytes))
        {
            if (lost.ModRevision > command.UnchangedSince || !Charge(1))
            {
                yield break;
            }

            if (range.Contains(lost.Key))
            {
                inside = lost.ModRevision;
            }
            else
            {
                outside = lost.ModRevision;
            }

            // This revision has keys on both sides, so the revert undoes only a part of it.
            if (inside == outside && inside > to)
            {
                _refusal = entry.Unchanged(KvStatus.RangeTooLarge);
                yield break;
            }

            if (++events % RangeScan.KeysPerStep == 0)
            {
                yield return null;
            }
        }
    }

    /// <summary>Checks the totals against the quotas. Call this last.</summary>
    /// <returns>The result if the revert is refused; otherwise null.</returns>
    internal KvResult? Finish()
    {
        if (_refusal is not null)
        {
            return _refusal;
        }

        if (_usage.FirstOrDefault(usage => !usage.Key.Allows(usage.Value)).Key is { } exceeded)
        {
            return entry.Unchanged(KvStatus.PrefixQuotaReached) with { Quota = _state.Quotas.Refuse(exceeded) };
        }

        bool fits = _putBytes <= MaxPutBytes(_state.Limits, _state.Limits.EffectiveQuotaBytes - _state.UsedBytes);

        // The replaced versions must stay in the history, or the revert could not be reverted, and no watcher would see
        // it. In a full store, a retention must do.
        fits &= _historyBytes <= Math.Max(HistoryRoomBytes, _retainedBytes);
        bool isNoteFree = _retainedBytes > 0 && _state.FreeBytes > -NoteGraceBytes;
        if (Puts > 0 && !_state.HasCapacityFor(_growthBytes + (isNoteFree ? 0 : _noteBytes)))
        {
            return entry.Unchanged(KvStatus.QuotaReached);
        }

        return fits ? null : entry.Unchanged(KvStatus.RangeTooLarge);
    }

    /// <summary>
    /// True if the revert skips the key because of a lease, both at revision <paramref name="since"/> (the preview) and
    /// now. Changes of such keys do not fail the condition. Otherwise a prefix in which services keep registering could
    /// never be reverted.
    /// </summary>
    private static bool IsAlwaysLeased(VersionStore store, long since, KeyVersion? target, KeyVersion current)
    {
        KeyVersion? previewed = store.Find(current.Key, ChangeId.EndOf(since)) is { IsTombstone: false } live
            ? live
            : null;
        KeyVersion lastWritten = current.IsTombstone ? store[current.DeletedAddress] : current;
        bool wasUnleasedAtPreview = previewed is { Stamp.Lease: 0 };
        bool wasUnleasedAtTarget = target is { Stamp.Lease: 0 };
        bool existsAtPreviewAndNow = previewed is not null && !current.IsTombstone;

        // If the target has no lease, the revert would restore a missing key. Only an existing, leased one is skipped.
        return lastWritten.Stamp.Lease != 0 && !wasUnleasedAtPreview && (!wasUnleasedAtTarget || existsAtPreviewAndNow);
    }

    /// <summary>Adds one key's change to the totals. Null means that the key does not exist.</summary>
    private void Count(ReadOnlySpan<byte> key, KeyVersion? before, KeyVersion? after)
    {
        if (before is { } replaced)
        {
            long bytes = replaced.ChargedBytes + KvLimits.VersionOverheadBytes;
            _growthBytes -= bytes;
            _historyBytes += bytes;
        }

        if (after is { } restored)
        {
            long bytes = restored.ChargedBytes + KvLimits.VersionOverheadBytes;
            _growthBytes += bytes;
            _putBytes += bytes;
            Puts++;
        }
        else
        {
            _historyBytes += KvLimits.TombstoneBytes;
            Deletes++;
        }

        // The quota of a prefix counts values uncompressed.
        QuotaUsageDelta growth = QuotaUsageDelta.Of(before?.StoredBytes ?? 0, after?.StoredBytes ?? 0);
        for (QuotaTable.QuotaUsageMeter? meter = _state.Quotas.Innermost(key); meter is not null; meter = meter.Outer)
        {
            _usage[meter] = _usage.GetValueOrDefault(meter) + growth;
        }
    }
}

using RaftStore.Kv.Commands;
using RaftStore.Kv.Mvcc;
using RaftStore.Kv.Reads;

namespace RaftStore.Kv.History;

/// <summary>
/// Counts what a <see cref="RevertCommand"/> would do at a reader's revision, in steps. Not thread-safe.
/// </summary>
public sealed class RevertPreview
{
    /// <summary>The most keys in <see cref="LeasedKeys"/>.</summary>
    public const int MaxLeasedKeys = 100;

    private const int MaxLeasedKeyBytes = 64 << 10;
    private const int MaxRevisionKeys = 16;

    private readonly KvReader _reader;
    private readonly RevertCommand _command;
    private readonly IChangeScan _scan;
    private readonly List<byte[]> _leasedKeys = [];
    private readonly List<KvRange> _revisionKeys = [];
    private int _leasedKeyBytes;
    private long _examinedKeys;

    /// <summary>Begins a preview.</summary>
    /// <param name="command">A command whose revisions are not in the future.</param>
    /// <exception cref="RevisionCompactedException">History lacks the command's target.</exception>
    /// <exception cref="Auth.AccessDeniedException">The reader may not read the command's whole range.</exception>
    public RevertPreview(KvReader reader, RevertCommand command)
    {
        if (!command.IsWholeRevision)
        {
            reader.View.Demand(command.Range);
        }

        _reader = reader;
        _command = command;
        Revision = reader.View.Revision;
        _scan = command.Scan(reader.Store, reader.View.Past, out long cost) ?? throw new RevisionCompactedException(To);
        Cost = cost;
    }

    /// <summary>The revision that the preview describes.</summary>
    public long Revision { get; }

    /// <summary>The revision to return to.</summary>
    public long To => _command.To;

    /// <summary>
    /// The first key that fails the command's condition, with its last change; null if the condition holds.
    /// </summary>
    public (byte[] Key, long Revision)? Conflict { get; private set; }

    /// <summary>
    /// For the undo of a whole revision: its keys, or their common prefix if there are many. Otherwise empty.
    /// </summary>
    public IReadOnlyList<KvRange> RevisionKeys => _revisionKeys;

    /// <summary>For the undo of a whole revision: the longest prefix that its keys share. Otherwise null.</summary>
    public byte[]? CommonPrefix { get; private set; }

    /// <summary>What the command would cost; see <see cref="KvLimits.MaxRequestCost"/>.</summary>
    public long Cost { get; private set; }

    /// <summary>The keys that would get their old value back.</summary>
    public long Puts { get; private set; }

    /// <summary>What the new versions of those keys would add to the store's size, in bytes.</summary>
    public long PutBytes { get; private set; }

    /// <summary>The keys that would be deleted.</summary>
    public long Deletes { get; private set; }

    /// <summary>The keys that differ, but would be left alone because of a lease.</summary>
    public long Leased { get; private set; }

    /// <summary>The first of the keys that <see cref="Leased"/> counts.</summary>
    public IReadOnlyList<byte[]> LeasedKeys => _leasedKeys;

    /// <summary>Examines a few hundred keys.</summary>
    /// <returns>False if the preview is complete.</returns>
    /// <exception cref="RevisionCompactedException">The reader has expired, or a key lacks the history.</exception>
    /// <exception cref="Auth.AccessDeniedException">The reader may not read a key of the revision to undo.</exception>
    public bool Step()
    {
        _scan.VisitBatch(Add);
        return !_scan.IsOver;
    }

    /// <summary>
    /// Adds a key to <see cref="RevisionKeys"/>. Beyond the maximum, one common prefix replaces the keys.
    /// </summary>
    private void AddRevisionKey(ReadOnlySpan<byte> key)
    {
        if (CommonPrefix is null || !key.StartsWith(CommonPrefix))
        {
            CommonPrefix = key[..(CommonPrefix is null ? key.Length : key.CommonPrefixLength(CommonPrefix))].ToArray();
        }

        _examinedKeys++;
        if (_examinedKeys <= MaxRevisionKeys)
        {
            _revisionKeys.Add(KvRange.Only(key.ToArray()));
        }
        else if (_revisionKeys.Count > 1 || !_revisionKeys[0].Contains(key))
        {
            _revisionKeys.Clear();
            _revisionKeys.Add(KvRange.Prefix(CommonPrefix));
        }
    }

    private bool Add(KeyVersion? target, KeyVersion current)
    {
        if (_command.IsWholeRevision)
        {
            _reader.View.DemandOneOfMany(current.Key);
            AddRevisionKey(current.Key);
        }

        if (!_command.Reaches(_reader.View.Past, current.Key))
        {
            throw new RevisionCompactedException(To);
        }

        Cost += RevertCheck.CostOf(target, current);
        if (Conflict is null && RevertCheck.HasChanged(_reader.Store, _command.UnchangedSince, target, current))
        {
            Conflict = (current.Key.ToArray(), current.ModRevision);
        }

        if (RevertCheck.IsReverted(target, current))
        {
            if (target is null)
            {
                Deletes++;
            }
            else
            {
                Puts++;
            }

            PutBytes += target is { } old ? old.ChargedBytes + KvLimits.VersionOverheadBytes : 0;
        }
        else if (DiffScan.HasLease(target, current) && DiffScan.Differs(target, current))
        {
            Leased++;
            if (Leased <= MaxLeasedKeys && _leasedKeyBytes < MaxLeasedKeyBytes)
            {
                _leasedKeys.Add(current.Key.ToArray());
                _leasedKeyBytes += current.Key.Length;
            }
        }

        return true;
    }
}

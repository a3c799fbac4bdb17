using System.Collections.Immutable;
using System.Globalization;

namespace RaftStore.Kv.Tables;

/// <summary>
/// The results of commands that had an idempotency key. Results are never evicted early. When the table is full, new
/// idempotency keys are rejected.
/// </summary>
/// <remarks>
/// A <i>session</i> is a lease under which a client numbers its idempotency keys (<see cref="SessionKey"/>). A
/// session's key is <i>settled</i> once the client has acknowledged its result, or the result has expired.
/// </remarks>
/// <param name="leases">
/// Tracks each session's settled idempotency keys: the keys whose results may be discarded.
/// </param>
internal sealed class IdempotencyTable(LeaseTable leases) : StateTable
{
    /// <summary>Maximum number of results.</summary>
    internal const int MaxCount = 1_000_000;

    /// <summary>
    /// Maximum total bytes of the results. The last result to be added may take the table over this limit.
    /// </summary>
    internal const long MaxBytes = 256L << 20;

    /// <summary>The memory overhead of each result in addition to its record, in bytes.</summary>
    private const long ObjectBytes = 256;

    /// <summary>
    /// How many expired results each idempotent command may evict. Eviction keeps up with new results, because each
    /// command can evict several but adds only one.
    /// </summary>
    private const int ForgottenAtOnce = 8;

    /// <summary>
    /// Maximum number of results that one command evicts after the client has acknowledged them. If a client
    /// acknowledges more results than this limit at once, the rest stay in the table until they expire.
    /// </summary>
    private const int SettledAtOnce = 1000;

    private readonly SortedDictionary<IdempotencyKey, long> _indexByKey = [];
    private readonly SortedDictionary<long, (int Count, long Bytes)> _usageByAccount = [];

    // By log index, and so oldest first.
    private ImmutableSortedDictionary<long, IdempotencyRecord> _results = ImmutableSortedDictionary<
        long,
        IdempotencyRecord
    >.Empty;
    private UInt128 _hashSum;
    private long _storedBytes;
    private IdempotencyView? _view;

    /// <inheritdoc/>
    internal override long StoredBytes => _storedBytes;

    /// <summary>The memory of the results' objects, which counts towards the quota.</summary>
    internal long ExtraBytes => _results.Count * ObjectBytes;

    /// <summary>
    /// True if the table accepts no more keys from this account. Anonymous callers (account 0) may fill the whole
    /// table.
    /// </summary>
    /// <param name="quotaBytes">
    /// The store's quota. The stored results may use 1/16 of the quota or 1 MiB, whichever is more. The memory overhead
    /// of the results' objects is limited separately, to the same amount.
    /// </param>
    internal bool IsFullFor(long account, long quotaBytes)
    {
        long allowedBytes = Math.Max(quotaBytes / 16, 1 << 20);
        long maxBytes = Math.Min(allowedBytes, MaxBytes);
        long maxCount = Math.Min(allowedBytes / ObjectBytes, MaxCount);
        (int count, long bytes) = _usageByAccount.GetValueOrDefault(account);
        return account == 0
            ? _results.Count >= maxCount || _storedBytes >= maxBytes
            : count >= Math.Max(1, ShareOf(maxCount, _results.Count)) || bytes >= ShareOf(maxBytes, _storedBytes);
    }

    internal override TableView Freeze() => _view ??= new IdempotencyView(_results, _hashSum);

    /// <summary>Cluster time of the oldest result; <see cref="long.MaxValue"/> if there is none.</summary>
    internal long OldestMs => _results.IsEmpty ? long.MaxValue : _results.First().Value.TimeMs;

    /// <summary>The result for a key, or null. If the result has expired, this method evicts it.</summary>
    /// <param name="afterMs">Results from this cluster time or earlier have expired.</param>
    internal IdempotencyRecord? Find(IdempotencyKey key, long afterMs)
    {
        if (!_indexByKey.TryGetValue(key, out long index) || _results[index] is not { } result)
        {
            return null;
        }

        if (result.TimeMs > afterMs)
        {
            return result;
        }

        Remove(result);
        return null;
    }

    internal void Add(IdempotencyRecord result)
    {
        _indexByKey.Add(result.Key, result.Index);
        _results = _results.Add(result.Index, result);
        AddToTotals(result, sign: 1);
    }

    /// <summary>Evicts results up to this cluster time, oldest first.</summary>
    internal void ForgetUpTo(long timeMs, int maxCount = ForgottenAtOnce)
    {
        for (int i = 0; i < maxCount && OldestMs <= timeMs; i++)
        {
            Remove(_results.First().Value);
        }
    }

    /// <summary>Marks a session's results up to this sequence number as no longer needed, and evicts them.</summary>
    internal void Settle(long account, KvLease session, long upTo)
    {
        // A lease is immutable, so session.SettledUpTo keeps its old value, where the loop can stop.
        leases.Settle(session.Id, upTo);
        for (long sequence = upTo; sequence > Math.Max(session.SettledUpTo, upTo - SettledAtOnce); sequence--)
        {
            if (
                _indexByKey.TryGetValue(
                    new IdempotencyKey(account, new SessionKey(session.Id, sequence).ToString()),
                    out long index
                )
            )
            {
                Remove(_results[index]);
            }
        }
    }

    internal override bool TryRestore(ReadOnlySpan<byte> record)
    {
        if (
            IdempotencyRecord.Read(record) is not { } result
            || _indexByKey.ContainsKey(result.Key)
            || _results.ContainsKey(result.Index)
        )
        {
            return false;
        }

        Add(result);
        return true;
    }

    /// <summary>
    /// Returns how much of the table one account may use. An account may use as much as is currently free (Choudhury
    /// and Hahne, 1998), so no account can fill more than half of the table. Even when the table is full, every account
    /// may store a small minimum amount. If every account uses its guaranteed minimum, the table can grow to twice its
    /// <paramref name="capacity"/>.
    /// </summary>
    private static long ShareOf(long capacity, long used) => Math.Max(capacity - used, capacity / AuthView.MaxRecords);

    private void Remove(IdempotencyRecord result)
    {
        // Check the owner: if the session has ended, its lease id may now belong to another account.
        if (
            SessionKey.Parse(result.Key.Text) is { } key
            && leases.Find(key.Session) is { } session
            && (result.Key.Account == 0 || session.Owner == 0 || session.Owner == result.Key.Account)
        )
        {
            leases.Settle(key.Session, key.Sequence);
        }

        _indexByKey.Remove(result.Key);
        _results = _results.Remove(result.Index);
        AddToTotals(result, sign: -1);
    }

    private void AddToTotals(IdempotencyRecord result, int sign)
    {
        UInt128 hash = Hash128.Of(result.Record);
        _hashSum = unchecked(sign > 0 ? _hashSum + hash : _hashSum - hash);
        long addedBytes = sign * (TableView.RecordHeaderBytes + result.Record.Length);
        _storedBytes += addedBytes;
        _view = null;

        (int count, long bytes) = _usageByAccount.GetValueOrDefault(result.Key.Account);
        _usageByAccount[result.Key.Account] = (count + sign, bytes + addedBytes);
        if (count + sign == 0)
        {
            _usageByAccount.Remove(result.Key.Account);
        }
    }
}

/// <summary>An idempotency key, and the account that it belongs to.</summary>
/// <param name="Account">The account's number; 0 for anonymous callers.</param>
/// <param name="Text">The key as the client sent it; it has no spaces.</param>
internal readonly record struct IdempotencyKey(long Account, string Text) : IComparable<IdempotencyKey>
{
    internal const int MaxLength = 64;

    /// <summary>True for 1 to <see cref="MaxLength"/> visible ASCII characters.</summary>
    internal static bool IsValid(string text) =>
        text.Length is >= 1 and <= MaxLength && !text.AsSpan().ContainsAnyExceptInRange('!', '~');

    /// <summary>Parses the output of <see cref="ToString"/>; null if it is malformed.</summary>
    internal static IdempotencyKey? Parse(string stored)
    {
        IdempotencyKey key =
            stored.Split(' ') is [string number, string text]
            && long.TryParse(number, NumberStyles.None, CultureInfo.InvariantCulture, out long account)
                ? new(account, text)
                : new(0, stored);
        return IsValid(key.Text) ? key : null;
    }

    /// <summary>Formats the key as snapshots store it: <c>ACCOUNT KEY</c>, or only the key for account 0.</summary>
    public override string ToString() =>
        Account == 0 ? Text : string.Create(CultureInfo.InvariantCulture, $"{Account} {Text}");

    /// <inheritdoc/>
    public int CompareTo(IdempotencyKey other) =>
        Account == other.Account ? string.CompareOrdinal(Text, other.Text) : Account.CompareTo(other.Account);
}

/// <summary>The result of a command with an idempotency key.</summary>
/// <remarks>
/// A record in a snapshot:
/// <code>
///  0  u128  hash of the command
/// 16  i64   the entry that executed it
/// 24  i64   its cluster time in milliseconds
/// 32  u8    characters of the key
/// 33  the key, see <see cref="IdempotencyKey.ToString"/>
///     the result, see <see cref="KvResult"/>
/// </code>
/// </remarks>
internal sealed class IdempotencyRecord
{
    private const int KeyLengthAt = 32;
    private const int HeaderBytes = 33;

    internal IdempotencyRecord(IdempotencyKey key, UInt128 digest, long index, long timeMs, in KvResult result)
    {
        string stored = key.ToString();
        Key = key;
        Record = new byte[HeaderBytes + stored.Length + result.EncodedBytes];
        BinaryPrimitives.WriteUInt128LittleEndian(Record, digest);
        Record.AsSpan(16).WriteFields(index, timeMs);
        Record[KeyLengthAt] = (byte)stored.Length;
        Encoding.ASCII.GetBytes(stored, Record.AsSpan(HeaderBytes));
        result.Write(EncodedResult);
    }

    private IdempotencyRecord(IdempotencyKey key, byte[] record)
    {
        Key = key;
        Record = record;
    }

    internal IdempotencyKey Key { get; }

    /// <summary>The record, as a snapshot holds it.</summary>
    internal byte[] Record { get; }

    /// <summary>The hash of the command.</summary>
    internal UInt128 Digest => BinaryPrimitives.ReadUInt128LittleEndian(Record);

    /// <summary>The index of the entry that executed the command.</summary>
    internal long Index => Record.FieldAt(2);

    /// <summary>The cluster time of the entry that produced the result.</summary>
    internal long TimeMs => Record.FieldAt(3);

    private Span<byte> EncodedResult => Record.AsSpan(HeaderBytes + Record[KeyLengthAt]);

    /// <summary>The result, as the first caller got it.</summary>
    internal KvResult ToResult()
    {
        KvInvariant.Check(KvResult.TryRead(EncodedResult, out KvResult result), "a remembered result cannot be read");
        return result;
    }

    /// <summary>Reads a record; null if it is invalid.</summary>
    internal static IdempotencyRecord? Read(ReadOnlySpan<byte> record)
    {
        if (
            record.Length < HeaderBytes
            || record.Length - HeaderBytes < record[KeyLengthAt]
            || IdempotencyKey.Parse(Encoding.Latin1.GetString(record.Slice(HeaderBytes, record[KeyLengthAt])))
                is not { } key
        )
        {
            return null;
        }

        IdempotencyRecord result = new(key, record.ToArray());
        return result is { Index: > 0, TimeMs: >= 0 } && KvResult.TryRead(result.EncodedResult, out _) ? result : null;
    }
}

/// <summary>The remembered results as of one applied index.</summary>
internal sealed class IdempotencyView(ImmutableSortedDictionary<long, IdempotencyRecord> results, UInt128 sum)
    : TableView
{
    internal override uint Id => 4;

    internal override UInt128 Hash => sum;

    internal override long Count => results.Count;

    internal override IEnumerable<ReadOnlyMemory<byte>> Records() =>
        results.Values.Select(result => (ReadOnlyMemory<byte>)result.Record);
}

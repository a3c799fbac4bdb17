using System.Collections.Immutable;
using RaftStore.Kv.Auth;

namespace RaftStore.Kv.Tables;

/// <summary>A user's password login, identified by its token.</summary>
/// <param name="Hash">The token's hash.</param>
/// <param name="Account">The user's number.</param>
/// <param name="SecretRevision">
/// The auth revision at which the user's password was set; see <see cref="AuthAccount"/>.
/// </param>
/// <param name="ExpiresMs">When the token expires, in milliseconds since 1970.</param>
public readonly record struct LoginSession(UInt128 Hash, long Account, long SecretRevision, long ExpiresMs)
{
    /// <summary>The entry that created or last extended the login.</summary>
    internal long UsedIndex { get; init; }

    /// <summary>False if a field is out of range.</summary>
    internal bool IsValid =>
        this is { Account: > AuthAccount.ClusterNumber, SecretRevision: >= 0, ExpiresMs: > 0, UsedIndex: >= 0 };
}

/// <summary>All logins that have not ended.</summary>
internal sealed class LoginTable : StateTable
{
    /// <summary>The number of logins that every user may have, even in a full store.</summary>
    internal const int GuaranteedCount = 1000;

    private readonly SortedSet<(long ExpiresMs, UInt128 Hash)> _expiryQueue = [];

    // Each user's logins, in the order of their eviction.
    private readonly SortedDictionary<long, SortedSet<(long UsedIndex, long ExpiresMs, UInt128 Hash)>> _byAccount = [];
    private ImmutableSortedDictionary<UInt128, LoginSession> _logins = ImmutableSortedDictionary<
        UInt128,
        LoginSession
    >.Empty;
    private UInt128 _hashSum;
    private LoginEvictions _evictions;
    private LoginsView? _view;

    /// <inheritdoc/>
    internal override long StoredBytes => (long)_logins.Count * LoginsView.StoredBytesEach;

    internal override TableView Freeze() => _view ??= new LoginsView(_logins, _hashSum, _evictions);

    /// <summary>When a login expires, in milliseconds since 1970; 0 if there is no such login.</summary>
    internal long ExpiryOf(UInt128 hash) => _logins.GetValueOrDefault(hash).ExpiresMs;

    internal int CountOf(long account) => _byAccount.GetValueOrDefault(account)?.Count ?? 0;

    /// <summary>Ends all logins.</summary>
    internal void Clear()
    {
        _expiryQueue.Clear();
        _byAccount.Clear();
        _logins = _logins.Clear();
        _hashSum = UInt128.Zero;
        _view = null;
    }

    /// <summary>Removes expired logins, oldest first.</summary>
    /// <param name="nowMs">The time in milliseconds since 1970.</param>
    /// <param name="maxCount">Maximum number of logins to remove.</param>
    internal void RemoveExpired(long nowMs, int maxCount)
    {
        while (maxCount-- > 0 && _expiryQueue.Count > 0 && _expiryQueue.Min.ExpiresMs <= nowMs)
        {
            Remove(_expiryQueue.Min.Hash);
        }
    }

    /// <summary>Ends the login that was issued or extended longest ago. The user must have one.</summary>
    internal void Evict(long account)
    {
        _evictions = new LoginEvictions(_evictions.Count + 1, account, CountOf(account));
        Remove(_byAccount[account].Min.Hash);
    }

    /// <summary>Adds a login whose token is not in the table.</summary>
    internal void Add(LoginSession login)
    {
        if (!_byAccount.TryGetValue(login.Account, out var own))
        {
            own = [];
            _byAccount.Add(login.Account, own);
        }

        own.Add((login.UsedIndex, login.ExpiresMs, login.Hash));
        _logins = _logins.Add(login.Hash, login);
        _expiryQueue.Add((login.ExpiresMs, login.Hash));
        _hashSum = unchecked(_hashSum + LoginsView.HashOf(login));
        _view = null;
    }

    /// <summary>Removes a login, if it exists.</summary>
    /// <returns>The login's user; 0 if there was no such login.</returns>
    internal long Remove(UInt128 hash)
    {
        if (!_logins.TryGetValue(hash, out LoginSession login))
        {
            return 0;
        }

        _logins = _logins.Remove(hash);
        _expiryQueue.Remove((login.ExpiresMs, hash));
        _byAccount[login.Account].Remove((login.UsedIndex, login.ExpiresMs, hash));
        if (CountOf(login.Account) == 0)
        {
            _byAccount.Remove(login.Account);
        }

        _hashSum = unchecked(_hashSum - LoginsView.HashOf(login));
        _view = null;
        return login.Account;
    }

    internal override bool TryRestore(ReadOnlySpan<byte> record)
    {
        if (!LoginsView.TryRead(record, out LoginSession login) || _logins.ContainsKey(login.Hash))
        {
            return false;
        }

        Add(login);
        return true;
    }
}

/// <summary>The logins that ended early because their user had too many. Not replicated.</summary>
/// <param name="Count">How many ended since the store was loaded.</param>
/// <param name="Account">The user of the last one.</param>
/// <param name="Logins">How many logins that user had.</param>
public readonly record struct LoginEvictions(long Count, long Account, int Logins);

/// <summary>All logins as of one applied index.</summary>
/// <remarks>
/// One record per login, in the order of their hashes:
/// <code>
///  0  u128  the token's hash
/// 16  i64   the user's number
/// 24  i64   the revision of the password
/// 32  i64   when it ends, in milliseconds since 1970
/// 40  i64   the entry that created or last extended it
/// </code>
/// </remarks>
public sealed class LoginsView : TableView
{
    /// <summary>
    /// The bytes charged to the quota for each login. This amount is roughly what a login takes in memory.
    /// </summary>
    internal const int StoredBytesEach = 256;

    private const int RecordBytes = 48;

    private readonly ImmutableSortedDictionary<UInt128, LoginSession> _logins;

    internal LoginsView(ImmutableSortedDictionary<UInt128, LoginSession> logins, UInt128 sum, LoginEvictions evictions)
    {
        _logins = logins;
        Hash = sum;
        Evictions = evictions;
    }

    /// <inheritdoc cref="LoginEvictions"/>
    public LoginEvictions Evictions { get; }

    internal override uint Id => 6;

    internal override UInt128 Hash { get; }

    internal override long Count => _logins.Count;

    /// <summary>Finds a login by its token.</summary>
    /// <returns>False if there is no such login, for example because it has ended.</returns>
    public bool TryFind(UInt128 hash, out LoginSession login) => _logins.TryGetValue(hash, out login);

    internal override IEnumerable<ReadOnlyMemory<byte>> Records() =>
        _logins.Values.Select(login => (ReadOnlyMemory<byte>)ToRecord(login));

    internal static UInt128 HashOf(LoginSession login) => Hash128.Of(ToRecord(login).AsSpan());

    internal static bool TryRead(ReadOnlySpan<byte> record, out LoginSession login)
    {
        login = default;
        if (record.Length != RecordBytes)
        {
            return false;
        }

        login = new LoginSession(
            BinaryPrimitives.ReadUInt128LittleEndian(record),
            Account: record.FieldAt(2),
            SecretRevision: record.FieldAt(3),
            ExpiresMs: record.FieldAt(4)
        )
        {
            UsedIndex = record.FieldAt(5),
        };
        return login.IsValid && login.UsedIndex > 0;
    }

    private static byte[] ToRecord(LoginSession login)
    {
        byte[] record = new byte[RecordBytes];
        BinaryPrimitives.WriteUInt128LittleEndian(record, login.Hash);
        record.AsSpan(16).WriteFields(login.Account, login.SecretRevision, login.ExpiresMs, login.UsedIndex);
        return record;
    }
}

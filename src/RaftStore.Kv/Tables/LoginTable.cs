using System.Collections.Immutable;
using RaftStore.Kv.Auth;

namespace RaftStore.Kv.Tables;

/// <summary>A user's password login, identified by its token.</summary>
/// <param name="Hash">The token's hash.</param>
/// <param name="Account">The user's number.</param>
/// <param name="SecretRevision">The auth revision at which the user's password was set; see <see cref="AuthAccount"/>.</param>
/// <param name="ExpiresMs">When the token expires, in milliseconds since 1970.</param>
public readonly record struct LoginSession(UInt128 Hash, long Account, long SecretRevision, long ExpiresMs)
{
    /// <summary>False if a field is out of range.</summary>
    internal bool IsValid => this is { Account: > AuthAccount.ClusterNumber, SecretRevision: >= 0, ExpiresMs: > 0 };
}

/// <summary>All logins that have not ended.</summary>
internal sealed class LoginTable : StateTable
{
    /// <summary>Maximum number of logins of one user. At the limit, a new login evicts the login that expires soonest.</summary>
    internal const int MaxCount = 1000;

    private readonly SortedSet<(long ExpiresMs, UInt128 Hash)> _order = [];
    private readonly SortedDictionary<long, SortedSet<(long ExpiresMs, UInt128 Hash)>> _byAccount = [];
    private ImmutableSortedDictionary<UInt128, LoginSession> _logins = ImmutableSortedDictionary<UInt128, LoginSession>.Empty;
    private UInt128 _sum;
    private LoginsView? _view;

    /// <inheritdoc/>
    internal override long StoredBytes => (long)_logins.Count * LoginsView.StoredBytesEach;

    internal override TableView Freeze() => _view ??= new LoginsView(_logins, _sum);

    internal bool Contains(UInt128 hash) => _logins.ContainsKey(hash);

    /// <summary>Ends all logins.</summary>
    internal void Clear()
    {
        foreach (LoginSession login in _logins.Values)
        {
            Remove(login);
        }

        _view = null;
    }

    /// <summary>Adds a login, and removes expired ones.</summary>
    /// <param name="nowMs">The time of the login, in milliseconds since 1970.</param>
    internal void Add(LoginSession login, long nowMs)
    {
        while (_order.Count > 0 && _order.Min.ExpiresMs <= nowMs)
        {
            Remove(_logins[_order.Min.Hash]);
        }

        if (_logins.TryGetValue(login.Hash, out LoginSession same))
        {
            Remove(same);
        }

        if (_byAccount.TryGetValue(login.Account, out SortedSet<(long ExpiresMs, UInt128 Hash)>? own) && own.Count == MaxCount)
        {
            Remove(_logins[own.Min.Hash]);
        }

        if (!_byAccount.TryGetValue(login.Account, out own))
        {
            _byAccount.Add(login.Account, own = []);
        }

        own.Add((login.ExpiresMs, login.Hash));
        _logins = _logins.Add(login.Hash, login);
        _order.Add((login.ExpiresMs, login.Hash));
        _sum = unchecked(_sum + LoginsView.HashOf(login));
        _view = null;
    }

    internal override bool TryRestore(ReadOnlySpan<byte> record)
    {
        if (!LoginsView.TryRead(record, out LoginSession login) || _logins.ContainsKey(login.Hash))
        {
            return false;
        }

        Add(login, nowMs: 0);
        return true;
    }

    private void Remove(LoginSession login)
    {
        _logins = _logins.Remove(login.Hash);
        _order.Remove((login.ExpiresMs, login.Hash));
        SortedSet<(long ExpiresMs, UInt128 Hash)> own = _byAccount[login.Account];
        own.Remove((login.ExpiresMs, login.Hash));
        if (own.Count == 0)
        {
            _byAccount.Remove(login.Account);
        }

        _sum = unchecked(_sum - LoginsView.HashOf(login));
    }
}

/// <summary>All logins as of one applied index.</summary>
/// <remarks>
/// One record per login, in the order of their hashes:
/// <code>
///  0  u128  the token's hash
/// 16  i64   the user's number
/// 24  i64   the revision of the password
/// 32  i64   when it ends, in milliseconds since 1970
/// </code>
/// </remarks>
public sealed class LoginsView : TableView
{
    /// <summary>The bytes charged to the quota for each login. This amount is roughly what a login takes in memory.</summary>
    internal const int StoredBytesEach = 256;

    private const int RecordBytes = 40;

    private readonly ImmutableSortedDictionary<UInt128, LoginSession> _logins;

    internal LoginsView(ImmutableSortedDictionary<UInt128, LoginSession> logins, UInt128 sum)
    {
        _logins = logins;
        Hash = sum;
    }

    internal override uint Id => 6;

    internal override UInt128 Hash { get; }

    internal override long Count => _logins.Count;

    /// <summary>Finds a login by its token.</summary>
    /// <returns>False if there is no such login, for example because it has ended.</returns>
    public bool TryFind(UInt128 hash, out LoginSession login) => _logins.TryGetValue(hash, out login);

    internal override IEnumerable<ReadOnlyMemory<byte>> Records() => _logins.Values.Select(login => (ReadOnlyMemory<byte>)ToRecord(login));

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
            Account: BinaryPrimitives.ReadInt64LittleEndian(record[16..]),
            SecretRevision: BinaryPrimitives.ReadInt64LittleEndian(record[24..]),
            ExpiresMs: BinaryPrimitives.ReadInt64LittleEndian(record[32..]));
        return login.IsValid;
    }

    private static byte[] ToRecord(LoginSession login)
    {
        byte[] record = new byte[RecordBytes];
        BinaryPrimitives.WriteUInt128LittleEndian(record, login.Hash);
        BinaryPrimitives.WriteInt64LittleEndian(record.AsSpan(16), login.Account);
        BinaryPrimitives.WriteInt64LittleEndian(record.AsSpan(24), login.SecretRevision);
        BinaryPrimitives.WriteInt64LittleEndian(record.AsSpan(32), login.ExpiresMs);
        return record;
    }
}

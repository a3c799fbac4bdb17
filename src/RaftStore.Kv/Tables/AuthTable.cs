using System.Collections.Immutable;
using RaftStore.Kv.Auth;

namespace RaftStore.Kv.Tables;

/// <summary>All accounts, roles and issuers, and whether authentication is on.</summary>
internal sealed class AuthTable : StateTable
{
    private UInt128 _hashSum;
    private long _storedBytes;

    /// <summary>The table as it is now.</summary>
    internal AuthView Current { get; private set; } =
        new(revision: 0, isEnabled: false, ImmutableSortedDictionary<AuthRecordId, AuthRecord>.Empty, sum: 0);

    /// <inheritdoc/>
    internal override long StoredBytes => _storedBytes;

    internal override TableView Freeze() => Current;

    /// <summary>
    /// Changes the table, and raises its revision. Account numbers are derived from the revision, so a change that
    /// creates several accounts raises it by one for each.
    /// </summary>
    internal void Change(bool isEnabled, IReadOnlyList<AuthRecord> puts, IEnumerable<AuthRecordId> removals)
    {
        ImmutableSortedDictionary<AuthRecordId, AuthRecord> content = Current.Content;
        foreach (AuthRecordId id in removals)
        {
            content = Remove(content, id);
        }

        foreach (AuthRecord record in puts)
        {
            AddToTotals(record, sign: 1);
            content = Remove(content, record.Id).Add(record.Id, record);
        }

        SortedSet<long> numbers = [.. puts.OfType<AuthAccount>().Select(account => account.Number)];
        long steps = 1;
        while (numbers.Contains(Current.NextAccountNumber + steps))
        {
            steps++;
        }

        Current = new AuthView(Current.Revision + steps, isEnabled, content, _hashSum);
    }

    /// <summary>Makes a new view of the same contents, so that open streams check their credentials again.</summary>
    internal void Republish() => Current = new(Current.Revision, Current.IsEnabled, Current.Content, _hashSum);

    /// <summary>Replaces the table's contents.</summary>
    internal void CopyFrom(AuthTable other)
    {
        Current = other.Current;
        _hashSum = other._hashSum;
        _storedBytes = other._storedBytes;
    }

    internal override bool TryRestore(ReadOnlySpan<byte> record)
    {
        // The first record holds the revision, which is then above 0.
        if (Current.Revision == 0)
        {
            AuthCodec head = new(record);
            Current = new AuthView(
                revision: head.ReadNumber(),
                isEnabled: head.ReadNumber() == 1,
                Current.Content,
                _hashSum
            );
            return head.IsAtEnd && Current.Revision > 0;
        }

        if (AuthRecord.Read(record) is not { } read || Current.Content.ContainsKey(read.Id))
        {
            return false;
        }

        AddToTotals(read, sign: 1);
        Current = new AuthView(Current.Revision, Current.IsEnabled, Current.Content.Add(read.Id, read), _hashSum);
        return true;
    }

    private ImmutableSortedDictionary<AuthRecordId, AuthRecord> Remove(
        ImmutableSortedDictionary<AuthRecordId, AuthRecord> content,
        AuthRecordId id
    )
    {
        if (content.TryGetValue(id, out AuthRecord? removed))
        {
            AddToTotals(removed, sign: -1);
        }

        return content.Remove(id);
    }

    private void AddToTotals(AuthRecord record, int sign)
    {
        byte[] bytes = record.ToRecord();
        UInt128 hash = Hash128.Of(bytes.AsSpan());
        _hashSum = unchecked(sign > 0 ? _hashSum + hash : _hashSum - hash);
        _storedBytes += sign * (TableView.RecordHeaderBytes + bytes.Length);
    }
}

/// <summary>All accounts, roles and issuers as of one applied index.</summary>
/// <remarks>
/// The first record is:
/// <code>
///  0  i64  the revision of this table
///  8  i64  1 if authentication is on, else 0
/// </code>
/// It is followed by one record for each <see cref="AuthRecord"/>.
/// </remarks>
public sealed class AuthView : TableView
{
    /// <summary>Maximum number of accounts, roles and issuers together.</summary>
    public const int MaxRecords = 10_000;

    private readonly Lazy<ImmutableSortedDictionary<long, CachedAccount>> _byNumber;
    private readonly Lazy<ImmutableSortedDictionary<string, AuthAccount>> _bySecret;
    private readonly Lazy<ImmutableArray<AuthIssuer>> _issuers;

    // The ids of all issuers' keys and rules.
    private readonly Lazy<ImmutableSortedSet<long>> _issuerIds;

    internal AuthView(
        long revision,
        bool isEnabled,
        ImmutableSortedDictionary<AuthRecordId, AuthRecord> content,
        UInt128 sum
    )
    {
        Revision = revision;
        IsEnabled = isEnabled;
        Content = content;

        // Account numbers and tokens should be unique, because nodes never propose a duplicate. If two accounts share a
        // number or token anyway, a lookup returns the first account.
        _byNumber = new Lazy<ImmutableSortedDictionary<long, CachedAccount>>(() =>
            Accounts
                .DistinctBy(account => account.Number)
                .ToImmutableSortedDictionary(account => account.Number, account => new CachedAccount(account, this))
        );
        _bySecret = new Lazy<ImmutableSortedDictionary<string, AuthAccount>>(() =>
            Accounts
                .Where(account => account.IsToken)
                .DistinctBy(account => account.Secret)
                .ToImmutableSortedDictionary(account => account.Secret, account => account, StringComparer.Ordinal)
        );
        _issuers = new Lazy<ImmutableArray<AuthIssuer>>(() => [.. content.Values.OfType<AuthIssuer>()]);
        _issuerIds = new Lazy<ImmutableSortedSet<long>>(() =>
            [.. Issuers.SelectMany(issuer => issuer.Keys.Select(issuer.IdOf).Concat(issuer.Rules.Select(issuer.IdOf)))]
        );
        Hash = unchecked(sum + Hash128.Of([(ulong)revision, isEnabled ? 1UL : 0]));
    }

    /// <summary>The table's revision, which rises with each change.</summary>
    public long Revision { get; }

    /// <summary>
    /// The first number that no account has ever had. One change may take several consecutive numbers.
    /// </summary>
    public long NextAccountNumber => AuthAccount.ClusterNumber + 1 + Revision;

    /// <summary>The number of accounts, roles and issuers.</summary>
    public int RecordCount => Content.Count;

    /// <summary>All issuers.</summary>
    public ImmutableArray<AuthIssuer> Issuers => _issuers.Value;

    /// <summary>True if authentication is on. While authentication is off, every caller has all permissions.</summary>
    public bool IsEnabled { get; }

    /// <summary>All users, people and tokens.</summary>
    public IEnumerable<AuthAccount> Accounts => Content.Values.OfType<AuthAccount>();

    /// <summary>All roles that are stored in the table.</summary>
    public IEnumerable<AuthRole> Roles => Content.Values.OfType<AuthRole>();

    internal ImmutableSortedDictionary<AuthRecordId, AuthRecord> Content { get; }

    internal override uint Id => 5;

    internal override UInt128 Hash { get; }

    internal override long Count => Revision == 0 ? 0 : Content.Count + 1;

    /// <summary>
    /// Shows what the table would hold after a change. The result has no hash, and must not be stored.
    /// </summary>
    public AuthView Preview(IEnumerable<AuthRecord> puts, IEnumerable<AuthRecord> removals)
    {
        ImmutableSortedDictionary<AuthRecordId, AuthRecord> content = Content.RemoveRange(
            removals.Select(record => record.Id)
        );
        return new AuthView(
            Revision,
            IsEnabled,
            content.SetItems(puts.Select(record => KeyValuePair.Create(record.Id, record))),
            sum: 0
        );
    }

    /// <summary>The record with the same kind and name, or null.</summary>
    public AuthRecord? FindSameAs(AuthRecord record) => Content.GetValueOrDefault(record.Id);

    /// <summary>The role with that name, or null.</summary>
    public AuthRole? FindRole(string name) =>
        Content.GetValueOrDefault(new AuthRecordId(AuthRecordKind.Role, name)) as AuthRole;

    /// <summary>The user with that name, or null.</summary>
    public AuthAccount? FindUser(string name) =>
        Content.GetValueOrDefault(new AuthRecordId(AuthRecordKind.User, name)) as AuthAccount;

    /// <summary>The person with that name, or null.</summary>
    public AuthAccount? FindPerson(string name) =>
        Content.GetValueOrDefault(new AuthRecordId(AuthRecordKind.Person, name)) as AuthAccount;

    /// <summary>The issuer with that name, or null.</summary>
    public AuthIssuer? FindIssuer(string name) =>
        Content.GetValueOrDefault(new AuthRecordId(AuthRecordKind.Issuer, name)) as AuthIssuer;

    /// <summary>The issuer whose tokens have that claim <c>iss</c>, or null.</summary>
    public AuthIssuer? FindIssuerByUrl(string? url) => Issuers.FirstOrDefault(issuer => issuer.Url == url);

    /// <summary>The machine token with that name, or null.</summary>
    public AuthAccount? FindToken(string name) =>
        Content.GetValueOrDefault(new AuthRecordId(AuthRecordKind.Token, name)) as AuthAccount;

    /// <summary>The machine token with that hash, or null.</summary>
    public AuthAccount? FindTokenByHash(string hash) => _bySecret.Value.GetValueOrDefault(hash);

    /// <summary>The account with that number, or null.</summary>
    public AuthAccount? Find(long number) => _byNumber.Value.GetValueOrDefault(number)?.Account;

    /// <summary>What a credential allows at a time. Apply and all reads use this one check (ADR 49).</summary>
    /// <param name="credential">
    /// It allows nothing if it has expired, if its secret was replaced, or if its account, key or rule is gone.
    /// </param>
    /// <param name="nowMs">The leader's time, in milliseconds since 1970.</param>
    public AccountPermissions PermissionsOf(in Credential credential, long nowMs) =>
        IsEnabled ? Validate(credential, nowMs) : AccountPermissions.All;

    /// <summary>True if a credential identifies an account at a time, whether or not authentication is on.</summary>
    public bool IsValid(in Credential credential, long nowMs) => Validate(credential, nowMs).IsAuthenticated;

    private AccountPermissions Validate(in Credential credential, long nowMs)
    {
        if (credential.ExpiresMs != 0 && credential.ExpiresMs <= nowMs)
        {
            return AccountPermissions.None;
        }

        if (
            credential.IssuerKey != 0
            && !(_issuerIds.Value.Contains(credential.IssuerKey) && _issuerIds.Value.Contains(credential.IssuerRule))
        )
        {
            return AccountPermissions.None;
        }

        if (credential.Account == AuthAccount.ClusterNumber)
        {
            return AccountPermissions.All;
        }

        if (!_byNumber.Value.TryGetValue(credential.Account, out CachedAccount? found))
        {
            return AccountPermissions.None;
        }

        bool isCurrent =
            credential.SecretRevision == Credential.NoSecret
            || credential.SecretRevision == found.Account.SecretRevision;
        return isCurrent ? found.Permissions : AccountPermissions.None;
    }

    internal override IEnumerable<ReadOnlyMemory<byte>> Records()
    {
        if (Revision == 0)
        {
            yield break;
        }

        yield return Int64Fields.Encode(Revision, IsEnabled ? 1 : 0);
        foreach (AuthRecord record in Content.Values)
        {
            yield return record.ToRecord();
        }
    }

    /// <summary>An account and its permissions, which are computed on first use.</summary>
    private sealed class CachedAccount(AuthAccount account, AuthView view)
    {
        private AccountPermissions? _permissions;

        internal AuthAccount Account => account;

        internal AccountPermissions Permissions =>
            _permissions ??= AccountPermissions.Of([
                .. account
                    .Roles.Select(name =>
                        name == AuthRole.Root ? new AuthRole(name, [], AdminPermissions.All) : view.FindRole(name)
                    )
                    .OfType<AuthRole>(),
            ]);
    }
}

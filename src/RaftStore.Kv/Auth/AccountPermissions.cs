namespace RaftStore.Kv.Auth;

/// <summary>The permissions of a caller: the union of its roles' permissions.</summary>
public sealed class AccountPermissions
{
    /// <summary>The permissions of an anonymous caller.</summary>
    public static readonly AccountPermissions None = new(
        [],
        AdminPermissions.None,
        isAuthenticated: false,
        isRoot: false
    );

    /// <summary>
    /// All permissions. Granted to the role <see cref="AuthRole.Root"/>, and to every caller while authentication is
    /// off.
    /// </summary>
    public static readonly AccountPermissions All = new(
        [new KeyPermission(KvRange.From(default), KeyAccess.Read | KeyAccess.Write)],
        AdminPermissions.All,
        isAuthenticated: true,
        isRoot: true
    );

    private readonly bool _isRoot;
    private Action<KvRange, KeyAccess>? _observer;

    private AccountPermissions(
        IReadOnlyList<KeyPermission> permissions,
        AdminPermissions admin,
        bool isAuthenticated,
        bool isRoot
    )
    {
        Readable = new RangeSet(
            permissions
                .Where(permission => permission.Access.HasFlag(KeyAccess.Read))
                .Select(permission => permission.Keys)
        );
        Writable = new RangeSet(
            permissions
                .Where(permission => permission.Access.HasFlag(KeyAccess.Write))
                .Select(permission => permission.Keys)
        );
        Admin = admin;
        IsAuthenticated = isAuthenticated;
        _isRoot = isRoot;
    }

    /// <summary>True if the caller has an account, with or without roles.</summary>
    public bool IsAuthenticated { get; }

    /// <summary>True if checks can be skipped: everything is allowed, and there is no observer.</summary>
    public bool IsUnrestricted => _isRoot && _observer is null;

    /// <summary>The permissions to administer the cluster.</summary>
    public AdminPermissions Admin { get; }

    /// <summary>
    /// The keys that the caller may read. The observer does not see checks that use this set directly.
    /// </summary>
    internal RangeSet Readable { get; }

    /// <summary>
    /// The keys that the caller may write. The observer does not see checks that use this set directly.
    /// </summary>
    internal RangeSet Writable { get; }

    /// <summary>The union of the permissions of these roles.</summary>
    public static AccountPermissions Of(IReadOnlyCollection<AuthRole> roles) =>
        roles.Any(role => role.Name == AuthRole.Root)
            ? All
            : new AccountPermissions(
                [.. roles.SelectMany(role => role.Permissions)],
                roles.Aggregate(AdminPermissions.None, (admin, role) => admin | role.Admin),
                isAuthenticated: true,
                isRoot: false
            );

    /// <summary>
    /// Returns a copy that reports each check to <paramref name="observer"/>. Use the observer to find out which keys a
    /// request accesses.
    /// </summary>
    public AccountPermissions WithObserver(Action<KvRange, KeyAccess> observer)
    {
        AccountPermissions observed = (AccountPermissions)MemberwiseClone();
        observed._observer += observer;
        return observed;
    }

    /// <summary>The ranges that the caller may read, or else write, in order.</summary>
    public IEnumerable<KvRange> RangesFor(KeyAccess access) =>
        (access == KeyAccess.Read ? Readable : Writable).Within(KvRange.From(default));

    /// <summary>True if the caller may read the key.</summary>
    public bool MayRead(ReadOnlySpan<byte> key) => May(key, Readable);

    /// <summary>True if the caller may read every key of the range.</summary>
    public bool MayRead(KvRange range) => May(range, Readable);

    /// <summary>True if the caller may read every key that <paramref name="other"/> allows to read.</summary>
    public bool MayReadAllOf(AccountPermissions other) =>
        other == this || other.Readable.Within(KvRange.From(default)).All(Readable.Contains);

    /// <summary>True if the caller may write the key.</summary>
    public bool MayWrite(ReadOnlySpan<byte> key) => May(key, Writable);

    /// <summary>True if the caller may write every key of the range.</summary>
    public bool MayWrite(KvRange range) => May(range, Writable);

    private bool May(ReadOnlySpan<byte> key, RangeSet allowed)
    {
        _observer?.Invoke(KvRange.Only(key.ToArray()), allowed == Writable ? KeyAccess.Write : KeyAccess.Read);
        return _isRoot || allowed.Contains(key);
    }

    private bool May(KvRange range, RangeSet allowed)
    {
        _observer?.Invoke(range, allowed == Writable ? KeyAccess.Write : KeyAccess.Read);
        return _isRoot || allowed.Contains(range);
    }
}

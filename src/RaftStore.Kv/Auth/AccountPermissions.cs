namespace RaftStore.Kv.Auth;

/// <summary>Everything that somebody may do: the rights of all their roles.</summary>
public sealed class AccountPermissions
{
    /// <summary>Those of a caller without a name: none.</summary>
    public static readonly AccountPermissions None = new([], AdminPermissions.None, isKnown: false, isRoot: false);

    /// <summary>Every right there is: those of the role <see cref="AuthRole.Root"/>, and of everybody while nothing is checked.</summary>
    public static readonly AccountPermissions All = new([], AdminPermissions.All, isKnown: true, isRoot: true);

    private readonly RangeSet _readable;
    private readonly RangeSet _writable;
    private readonly bool _isRoot;
    private Action<KeyRange, KeyAccess>? _onAsked;

    private AccountPermissions(IReadOnlyList<KeyPermission> permissions, AdminPermissions admin, bool isKnown, bool isRoot)
    {
        _readable = new RangeSet(permissions.Where(permission => permission.Access.HasFlag(KeyAccess.Read)).Select(permission => permission.Keys));
        _writable = new RangeSet(permissions.Where(permission => permission.Access.HasFlag(KeyAccess.Write)).Select(permission => permission.Keys));
        Admin = admin;
        IsAuthenticated = isKnown;
        _isRoot = isRoot;
    }

    /// <summary>True for an account, whatever its roles.</summary>
    public bool IsAuthenticated { get; }

    /// <summary>True if nothing is forbidden, and nobody wants to know what is asked.</summary>
    public bool IsUnrestricted => _isRoot && _onAsked is null;

    /// <summary>What they may do with the cluster.</summary>
    public AdminPermissions Admin { get; }

    /// <summary>Adds up roles.</summary>
    public static AccountPermissions Of(IReadOnlyCollection<AuthRole> roles) => roles.Any(role => role.Name == AuthRole.Root)
        ? All
        : new AccountPermissions([.. roles.SelectMany(role => role.Permissions)], roles.Aggregate(AdminPermissions.None, (admin, role) => admin | role.Admin),
            isKnown: true, isRoot: false);

    /// <summary>The same rights, but somebody hears which keys they are asked for: those that a request reads or writes.</summary>
    public AccountPermissions WithObserver(Action<KeyRange, KeyAccess> onAsked)
    {
        AccountPermissions telling = (AccountPermissions)MemberwiseClone();
        telling._onAsked = onAsked;
        return telling;
    }

    /// <summary>True if they may read the key.</summary>
    public bool MayRead(ReadOnlySpan<byte> key) => May(key, _readable);

    /// <summary>True if they may read every key of the range.</summary>
    public bool MayRead(KeyRange range) => May(range, _readable);

    /// <summary>True if they may write the key.</summary>
    public bool MayWrite(ReadOnlySpan<byte> key) => May(key, _writable);

    /// <summary>True if they may write every key of the range.</summary>
    public bool MayWrite(KeyRange range) => May(range, _writable);

    private bool May(ReadOnlySpan<byte> key, RangeSet allowed)
    {
        _onAsked?.Invoke(KeyRange.Only(key.ToArray()), allowed == _writable ? KeyAccess.Write : KeyAccess.Read);
        return _isRoot || allowed.Contains(key);
    }

    private bool May(KeyRange range, RangeSet allowed)
    {
        _onAsked?.Invoke(range, allowed == _writable ? KeyAccess.Write : KeyAccess.Read);
        return _isRoot || allowed.Contains(range);
    }
}

namespace RaftStore.Kv.Auth;

/// <summary>A named set of permissions that several accounts can share.</summary>
/// <param name="Name">Unique among roles.</param>
/// <param name="Permissions">The permissions for keys.</param>
/// <param name="Admin">The permissions to administer the cluster.</param>
public sealed record AuthRole(string Name, IReadOnlyList<KeyPermission> Permissions, AdminPermissions Admin)
    : AuthRecord(Name)
{
    /// <summary>
    /// The role that may do everything. This role always exists, and always has all permissions, regardless of its
    /// stored record.
    /// </summary>
    public const string Root = "root";

    internal override AuthRecordKind Kind => AuthRecordKind.Role;

    internal static AuthRole? Read(string name, ref AuthCodec source)
    {
        long admin = source.ReadNumber();
        KeyPermission[] permissions = new KeyPermission[source.ReadCount()];
        bool isValid = (admin & ~(long)AdminPermissions.All) == 0;
        for (int i = 0; i < permissions.Length; i++)
        {
            long access = source.ReadNumber();
            bool hasEnd = source.ReadNumber() == 1;
            byte[] start = source.ReadBytes();
            byte[] end = source.ReadBytes();
            permissions[i] = new KeyPermission(
                hasEnd ? KvRange.Between(start, end) : KvRange.From(start),
                (KeyAccess)(access & 3)
            );
            isValid &= access is > 0 and <= (long)(KeyAccess.Read | KeyAccess.Write) && (hasEnd || end.Length == 0);
        }

        return isValid ? new AuthRole(name, permissions, (AdminPermissions)admin) : null;
    }

    private protected override void WriteRest(IBufferWriter<byte> target)
    {
        target.WriteFields((long)Admin, Permissions.Count);
        foreach (KeyPermission permission in Permissions)
        {
            target.WriteFields((long)permission.Access, permission.Keys.End is null ? 0 : 1);
            AuthCodec.Write(target, permission.Keys.Start.Span);
            AuthCodec.Write(target, permission.Keys.End.GetValueOrDefault().Span);
        }
    }
}

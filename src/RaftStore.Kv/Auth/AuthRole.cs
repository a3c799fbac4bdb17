using System.Buffers;

namespace RaftStore.Kv.Auth;

/// <summary>A role: rights that several accounts can have.</summary>
/// <param name="Name">Its name.</param>
/// <param name="Permissions">Which keys it opens.</param>
/// <param name="Admin">What it allows with the cluster.</param>
public sealed record AuthRole(string Name, IReadOnlyList<KeyPermission> Permissions, AdminPermissions Admin) : AuthRecord(Name)
{
    /// <summary>The role that may do everything. It always exists, whatever its record says.</summary>
    public const string Root = "root";

    internal override AuthKind Kind => AuthKind.Role;

    internal static AuthRole? Read(string name, ref AuthBytes source)
    {
        long admin = source.ReadNumber();
        KeyPermission[] permissions = new KeyPermission[source.ReadCount()];
        bool isKnown = (admin & ~(long)AdminPermissions.All) == 0;
        for (int i = 0; i < permissions.Length; i++)
        {
            long access = source.ReadNumber();
            bool hasEnd = source.ReadNumber() == 1;
            byte[] start = source.ReadBytes();
            byte[] end = source.ReadBytes();
            permissions[i] = new KeyPermission(hasEnd ? KeyRange.Between(start, end) : KeyRange.From(start), (KeyAccess)(access & 3));
            isKnown &= access is > 0 and <= (long)(KeyAccess.Read | KeyAccess.Write) && (hasEnd || end.Length == 0);
        }

        return isKnown ? new AuthRole(name, permissions, (AdminPermissions)admin) : null;
    }

    private protected override void WriteRest(IBufferWriter<byte> target)
    {
        AuthBytes.Write(target, (long)Admin);
        AuthBytes.Write(target, Permissions.Count);
        foreach (KeyPermission permission in Permissions)
        {
            AuthBytes.Write(target, (long)permission.Access);
            AuthBytes.Write(target, permission.Keys.End is null ? 0 : 1);
            AuthBytes.Write(target, permission.Keys.Start.Span);
            AuthBytes.Write(target, permission.Keys.End.GetValueOrDefault().Span);
        }
    }
}

using System.Buffers;
using System.Buffers.Binary;
using System.Text;
using RaftStore.Backup.Bolt;
using RaftStore.Kv;
using RaftStore.Kv.Auth;
using RaftStore.Kv.Export;
using RaftStore.Kv.Tables;

namespace RaftStore.Backup.EtcdFiles;

/// <summary>Reads and writes the users and roles in etcd's database, as in etcd 3.4.23 and 3.5.30.</summary>
/// <remarks>Each line shows a bucket, its keys and their values. The numbers are protobuf field numbers.
/// <code>
/// auth       authEnabled: the byte 1 or 0. authRevision: u64, big-endian
/// authRoles  name: 1 name, 2 permissions (1 type, 2 key, 3 range end), sorted by key
/// authUsers  name: 1 name, 2 bcrypt hash, 3 roles, sorted, 4 options (1 no password)
/// </code></remarks>
public static class EtcdAuthBuckets
{
    /// <summary>A warning names at most so many users or roles, so that it fits into a log line.</summary>
    private const int MaxNames = 100;

    /// <summary>The protobuf tag of the option "no password": field 1, a varint.</summary>
    private const byte NoPasswordTag = 1 << 3;

    /// <summary>
    /// Says what an etcd that is restored from these users and roles will lack, and what to do about it.
    /// </summary>
    /// <returns>One warning for each kind of loss; none if etcd gets everything.</returns>
    public static IReadOnlyList<string> FindLosses(AuthView auth)
    {
        List<string> warnings = [];
        AuthAccount[] users = [.. auth.Accounts.Where(account => account.IsUser)];
        Warn(
            warnings,
            "etcd cannot check the passwords of",
            users.Where(user => user.HasPassword && !user.HasBcryptHash),
            "Set them again, with fewer than 72 bytes: in RaftStore before you save, or in etcd afterwards"
        );
        Warn(
            warnings,
            "etcd has no tokens, and will refuse",
            auth.Accounts.Where(account => account.IsToken),
            "Give their programs a user"
        );
        Warn(
            warnings,
            "etcd has no issuers, and will refuse the tokens of",
            auth.Issuers,
            "Give their users a password or a certificate"
        );
        Warn(
            warnings,
            "etcd will have only the key permissions of the roles",
            auth.Roles.Where(role => role.Admin != 0 && role.Name != AuthRole.Root),
            "In etcd, administration needs the role root"
        );
        if (auth.IsEnabled && !users.Any(user => user.HasBcryptHash && user.Roles.Contains(AuthRole.Root)))
        {
            warnings.Add(
                "no user with the role root will be able to log in to etcd with a password. Unless one has a client certificate, set such a "
                    + "password again in RaftStore (kvctl snapshot restore reads this file), and save again"
            );
        }

        return warnings;
    }

    /// <summary>Writes the three buckets. Yields after each record, so that the caller may pause.</summary>
    internal static IEnumerable<object?> Write(BoltWriter bolt, AuthView auth)
    {
        bolt.Add("authEnabled"u8, [auth.IsEnabled ? (byte)1 : (byte)0]);
        BinaryPrimitives.WriteInt64BigEndian(bolt.Add("authRevision"u8, sizeof(long)), Math.Max(1, auth.Revision));
        bolt.EndBucket("auth");
        foreach (AuthRole role in auth.Roles.OrderBy(role => Utf8(role.Name), KeyOrder.Instance))
        {
            ArrayBufferWriter<byte> record = new ArrayBufferWriter<byte>().With(1, Utf8(role.Name));
            foreach (
                EtcdPermission granted in role
                    .Permissions.Select(EtcdPermission.Of)
                    .OfType<EtcdPermission>()
                    .OrderBy(one => one.Key, KeyOrder.Instance)
            )
            {
                record.With(
                    2,
                    new ArrayBufferWriter<byte>()
                        .With(1, granted.Type)
                        .With(2, granted.Key.Span)
                        .With(3, granted.RangeEnd.Span)
                        .WrittenSpan
                );
            }

            bolt.Add(Utf8(role.Name), record.WrittenSpan);
            yield return null;
        }

        bolt.EndBucket("authRoles");
        foreach (
            AuthAccount user in auth
                .Accounts.Where(account => account.IsUser)
                .OrderBy(user => Utf8(user.Name), KeyOrder.Instance)
        )
        {
            // No password matches an empty hash, but root can set one. etcd finds the role root by a binary search.
            ArrayBufferWriter<byte> record = new ArrayBufferWriter<byte>()
                .With(1, Utf8(user.Name))
                .With(2, Utf8(user.HasBcryptHash ? user.Secret : ""));
            foreach (byte[] role in user.Roles.Distinct().Select(Utf8).Order(KeyOrder.Instance))
            {
                record.With(3, role);
            }

            // The options must be present even if they are empty: some versions of etcd 3.4 assume that.
            record.With(4, [NoPasswordTag, user.Secret.Length == 0 ? (byte)1 : (byte)0]);
            bolt.Add(Utf8(user.Name), record.WrittenSpan);
            yield return null;
        }

        bolt.EndBucket("authUsers");
    }

    /// <summary>Reads the three buckets, and adds a warning for each kind of difference from etcd.</summary>
    internal static void Read(BoltReader bolt, StateImporter state, List<string> warnings)
    {
        // The roles that lose a permission, because its range is empty or its type is unknown.
        List<AuthRecord> narrowed = [];
        bolt.VisitBackwards("authRoles", (key, value) => ReadRole(key, value, state, narrowed));
        bolt.VisitBackwards("authUsers", (key, value) => ReadUser(key, value, state));
        bolt.VisitBackwards("auth", (key, value) =>
        {
            if (!key.SequenceEqual("authEnabled"u8))
            {
                return;
            }

            if (value is not [0 or 1])
            {
                throw new FormatException("authentication is neither on nor off");
            }

            if (value is [1])
            {
                state.EnableAuth();
            }
        });
        Warn(
            warnings,
            "permissions with an empty range or an unknown type were left out of the roles",
            narrowed,
            "They allowed nothing in etcd"
        );
        Warn(
            warnings,
            "RaftStore cannot check the passwords of",
            state.Auth.Accounts.Where(user => user.Secret == AuthAccount.LockedSecret),
            $"The file has no bcrypt hash of cost {Bcrypt.MaxCost} or less for them. Set them again with kvctl user password"
        );
        if (
            state.Auth.IsEnabled
            && !state.Auth.Accounts.Any(user => user.HasBcryptHash && user.Roles.Contains(AuthRole.Root))
        )
        {
            warnings.Add(
                "no user with the role root can log in with a password. Start the node with --tls-client-ca, and use a certificate in root's name"
            );
        }
    }

    private static void ReadRole(
        ReadOnlySpan<byte> key,
        ReadOnlySpan<byte> value,
        StateImporter state,
        List<AuthRecord> narrowed
    )
    {
        string name = "";
        List<KeyPermission?> permissions = [];
        for (ProtobufReader role = new(value); role.Next(); )
        {
            switch (role.Field)
            {
                case 1:
                    name = role.Text;
                    break;
                case 2:
                    permissions.Add(ReadPermission(role.Bytes).ToKeyPermission());
                    break;
            }
        }

        state.AddRole(CheckName(key, name), [.. permissions.OfType<KeyPermission>()]);
        if (permissions.Exists(permission => permission is null))
        {
            narrowed.Add(state.Auth.FindRole(name)!);
        }
    }

    private static EtcdPermission ReadPermission(ReadOnlySpan<byte> message)
    {
        EtcdPermission read = default;
        for (ProtobufReader permission = new(message); permission.Next(); )
        {
            read = permission.Field switch
            {
                1 => read with { Type = permission.Number },
                2 => read with { Key = permission.Bytes.ToArray() },
                3 => read with { RangeEnd = permission.Bytes.ToArray() },
                _ => throw new FormatException("a permission has an unknown field, which might restrict it"),
            };
        }

        return read;
    }

    private static void ReadUser(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, StateImporter state)
    {
        string name = "";
        string hash = "";
        List<string> roles = [];
        bool hasNoPassword = false;
        for (ProtobufReader user = new(value); user.Next(); )
        {
            switch (user.Field)
            {
                case 1:
                    name = user.Text;
                    break;
                case 2:
                    hash = Encoding.Latin1.GetString(user.Bytes);
                    break;
                case 3:
                    roles.Add(user.Text);
                    break;
                case 4:
                    for (ProtobufReader options = new(user.Bytes); options.Next(); )
                    {
                        if (options.Field == 1)
                        {
                            hasNoPassword = options.Number != 0;
                        }
                    }

                    break;
            }
        }

        state.AddUser(CheckName(key, name), hasNoPassword ? "" : SecretOf(hash), roles);
    }

    private static string SecretOf(string hash) => Bcrypt.IsUsable(hash) ? hash : AuthAccount.LockedSecret;

    private static string CheckName(ReadOnlySpan<byte> key, string name) =>
        key.SequenceEqual(Utf8(name))
            ? name
            : throw new FormatException("a user or a role is stored under another name");

    private static byte[] Utf8(string text) => Encoding.UTF8.GetBytes(text);

    private static void Warn(List<string> warnings, string problem, IEnumerable<AuthRecord> records, string advice)
    {
        string[] names = [.. records.Select(record => $"'{record.Name}'").Order(StringComparer.Ordinal)];
        if (names.Length > 0)
        {
            string more = names.Length > MaxNames ? $" and {names.Length - MaxNames} more" : "";
            warnings.Add($"{problem} {string.Join(", ", names.Take(MaxNames))}{more}. {advice}");
        }
    }
}

namespace RaftStore.Kv.Auth;

/// <summary>A user, or a machine with a token.</summary>
/// <param name="Name">The account's name. No two users share a name, and no two tokens do.</param>
/// <param name="IsToken">True if the account is a machine with a token; false if it is a user.</param>
/// <param name="Number">Identifies the account for as long as it exists. An account recreated with the same name gets a new number.</param>
/// <param name="Secret">The hash of the password or the token; empty if there is none.</param>
/// <param name="SecretRevision">The auth table's revision when the password or token was last changed. Changing the password invalidates all earlier
/// logins.</param>
/// <param name="ExpiresMs">When a token expires, in milliseconds since 1970; 0 for never.</param>
/// <param name="Roles">The names of the account's roles.</param>
public sealed record AuthAccount(
    string Name, bool IsToken, long Number, string Secret, long SecretRevision, long ExpiresMs, IReadOnlyList<string> Roles) : AuthRecord(Name)
{
    /// <summary>The account number that identifies the cluster itself. Nodes use this account for internal work, and it has all permissions.</summary>
    public const long ClusterNumber = 1;

    /// <summary>The <see cref="Secret"/> of a user whose password was left empty. No password matches it.</summary>
    public const string LockedSecret = "!";

    /// <summary>True if the secret is a bcrypt hash, which etcd can check too.</summary>
    public bool HasBcryptHash => Secret.StartsWith("$2", StringComparison.Ordinal);

    internal override AuthRecordKind Kind => IsToken ? AuthRecordKind.Token : AuthRecordKind.User;

    internal static AuthAccount? Read(string name, bool isToken, ref AuthCodec source)
    {
        long number = source.ReadNumber();
        string secret = source.ReadText();
        long secretRevision = source.ReadNumber();
        long expiresMs = source.ReadNumber();
        string[] roles = new string[source.ReadCount()];
        for (int i = 0; i < roles.Length; i++)
        {
            roles[i] = source.ReadText();
        }

        return number > ClusterNumber && secretRevision >= 0 && expiresMs >= 0 && roles.All(IsName)
            ? new AuthAccount(name, isToken, number, secret, secretRevision, expiresMs, roles) : null;
    }

    private protected override void WriteRest(IBufferWriter<byte> target)
    {
        target.WriteFields(Number);
        AuthCodec.Write(target, Secret);
        target.WriteFields(SecretRevision, ExpiresMs, Roles.Count);
        foreach (string role in Roles)
        {
            AuthCodec.Write(target, role);
        }
    }
}

namespace RaftStore.Kv.Auth;

/// <summary>A user, a person who has signed on at an issuer, or a machine with a token.</summary>
/// <param name="Name">The account's name. No two users share a name, and no two tokens do.</param>
/// <param name="IsToken">True if the account is a machine with a token.</param>
/// <param name="Number">
/// Identifies the account for as long as it exists. An account recreated with the same name gets a new number.
/// </param>
/// <param name="Secret">
/// The hash of the password or the token; empty if there is none. For a person, see <see cref="SecretOf"/>.
/// </param>
/// <param name="SecretRevision">
/// The auth table's revision when the password or token was last changed. Changing the password invalidates all earlier
/// logins.
/// </param>
/// <param name="ExpiresMs">When a token expires, in milliseconds since 1970; 0 for never.</param>
/// <param name="Roles">The names of the account's roles.</param>
public sealed record AuthAccount(
    string Name,
    bool IsToken,
    long Number,
    string Secret,
    long SecretRevision,
    long ExpiresMs,
    IReadOnlyList<string> Roles
) : AuthRecord(Name)
{
    /// <summary>
    /// The account number that identifies the cluster itself. Nodes use this account for internal work, and it has all
    /// permissions.
    /// </summary>
    public const long ClusterNumber = 1;

    /// <summary>The <see cref="Secret"/> of a user whose password was left empty. No password matches it.</summary>
    public const string LockedSecret = "!";

    /// <summary>True if the secret is a bcrypt hash, which etcd can check too.</summary>
    public bool HasBcryptHash => Secret.StartsWith("$2", StringComparison.Ordinal);

    /// <summary>
    /// True for an account that single sign-on has created. No password, certificate or bearer token leads to it.
    /// </summary>
    public bool IsPerson { get; init; }

    /// <summary>True if the account is neither a token nor a person.</summary>
    public bool IsUser => Kind == AuthRecordKind.User;

    /// <summary>True for a user who can log in with a password.</summary>
    public bool HasPassword => IsUser && Secret is not ("" or LockedSecret);

    /// <summary>The name of a person's issuer; null for other accounts.</summary>
    public string? Issuer => IsPerson ? Secret.Split(' ')[0] : null;

    internal override AuthRecordKind Kind =>
        this switch
        {
            { IsPerson: true } => AuthRecordKind.Person,
            { IsToken: true } => AuthRecordKind.Token,
            _ => AuthRecordKind.User,
        };

    /// <summary>What identifies a person: the issuer, and the claim <c>sub</c>.</summary>
    public static string SecretOf(AuthIssuer issuer, string subject) => $"{issuer.Name} {subject}";

    internal static AuthAccount? Read(string name, AuthRecordKind kind, ref AuthCodec source)
    {
        long number = source.ReadNumber();
        string secret = source.ReadText();
        long secretRevision = source.ReadNumber();
        long expiresMs = source.ReadNumber();
        string[] roles = source.ReadTexts();
        AuthAccount account = new(name, kind == AuthRecordKind.Token, number, secret, secretRevision, expiresMs, roles)
        {
            IsPerson = kind == AuthRecordKind.Person,
        };
        return number > ClusterNumber && secretRevision >= 0 && expiresMs >= 0 && roles.All(IsName) ? account : null;
    }

    private protected override void WriteRest(IBufferWriter<byte> target)
    {
        target.WriteFields(Number);
        AuthCodec.Write(target, Secret);
        target.WriteFields(SecretRevision, ExpiresMs);
        AuthCodec.Write(target, Roles);
    }
}

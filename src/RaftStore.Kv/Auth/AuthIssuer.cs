namespace RaftStore.Kv.Auth;

/// <summary>
/// An identity provider whose JSON Web Tokens the cluster accepts as logins (ADR 56). Its public keys are part of the
/// record, so logins keep working while it is down. An empty text means that a setting is absent.
/// </summary>
/// <param name="Name">Unique among issuers.</param>
/// <param name="Url">The claim <c>iss</c> of its tokens; unique among issuers.</param>
public sealed record AuthIssuer(string Name, string Url) : AuthRecord(Name)
{
    /// <summary>A bearer token's claim <c>aud</c> must contain one of these.</summary>
    public IReadOnlyList<string> Audiences { get; init; } = [];

    /// <summary>Where the keys are fetched; empty to find that out by OpenID Connect Discovery.</summary>
    public string KeysUrl { get; init; } = "";

    /// <summary>True if an administrator has given the keys, so that they are never fetched.</summary>
    public bool HasFixedKeys { get; init; }

    /// <summary>The CAs of the issuer's servers, in PEM; empty for the system's.</summary>
    public string Authorities { get; init; } = "";

    /// <summary>The dashboard's client id at the issuer; empty if people do not sign on there.</summary>
    public string ClientId { get; init; } = "";

    /// <summary>The scopes that the dashboard asks for, besides <c>openid</c> and <c>profile</c>.</summary>
    public IReadOnlyList<string> Scopes { get; init; } = [];

    /// <summary>The rules, in their order.</summary>
    public IReadOnlyList<IssuerRule> Rules { get; init; } = [];

    /// <summary>The public keys, each as a JSON Web Key (RFC 7517).</summary>
    public IReadOnlyList<string> Keys { get; init; } = [];

    /// <summary>Where people sign on. The endpoints are fetched together with the keys.</summary>
    public SignOnEndpoints Endpoints { get; init; } = SignOnEndpoints.None;

    internal override AuthRecordKind Kind => AuthRecordKind.Issuer;

    /// <summary>A number for one of the keys, by which a <see cref="Credential"/> names it.</summary>
    public long IdOf(string key) => IdOf(target => AuthCodec.Write(target, key));

    /// <summary>
    /// A number for one of the rules, by which a <see cref="Credential"/> names it. It changes with the audiences.
    /// </summary>
    public long IdOf(IssuerRule rule) =>
        IdOf(target =>
        {
            AuthCodec.Write(target, Audiences);
            rule.Write(target);
        });

    internal static AuthIssuer Read(string name, ref AuthCodec source)
    {
        AuthIssuer issuer = new(name, source.ReadText())
        {
            Audiences = source.ReadTexts(),
            KeysUrl = source.ReadText(),
            HasFixedKeys = source.ReadNumber() == 1,
            Authorities = source.ReadText(),
            ClientId = source.ReadText(),
            Scopes = source.ReadTexts(),
            Keys = source.ReadTexts(),
            Endpoints = new SignOnEndpoints(source.ReadText(), source.ReadText(), source.ReadText()),
        };
        IssuerRule[] rules = new IssuerRule[source.ReadCount()];
        for (int i = 0; i < rules.Length; i++)
        {
            rules[i] = IssuerRule.Read(ref source);
        }

        return issuer with
        {
            Rules = rules,
        };
    }

    private protected override void WriteRest(IBufferWriter<byte> target)
    {
        AuthCodec.Write(target, Url);
        AuthCodec.Write(target, Audiences);
        AuthCodec.Write(target, KeysUrl);
        target.WriteFields(HasFixedKeys ? 1 : 0);
        AuthCodec.Write(target, Authorities);
        AuthCodec.Write(target, ClientId);
        AuthCodec.Write(target, Scopes);
        AuthCodec.Write(target, Keys);
        AuthCodec.Write(target, Endpoints.Authorization);
        AuthCodec.Write(target, Endpoints.Token);
        AuthCodec.Write(target, Endpoints.UserInfo);
        target.WriteFields(Rules.Count);
        foreach (IssuerRule rule in Rules)
        {
            rule.Write(target);
        }
    }

    // The lowest bit is set so that the number is never 0, which stands for a credential without an issuer.
    private long IdOf(Action<IBufferWriter<byte>> writePart)
    {
        ArrayBufferWriter<byte> bytes = new();
        AuthCodec.Write(bytes, Url);
        writePart(bytes);
        return unchecked((long)Hash128.Of(bytes.WrittenSpan)) | 1;
    }
}

/// <summary>The URLs of OpenID Connect's code flow; empty if they are not known.</summary>
public sealed record SignOnEndpoints(string Authorization, string Token, string UserInfo)
{
    /// <summary>No endpoint is known.</summary>
    public static readonly SignOnEndpoints None = new("", "", "");
}

/// <summary>
/// Says what the holder of certain claims may do. A rule is either for bearer tokens, and names a user, or for people,
/// and names roles.
/// </summary>
/// <param name="Claims">All of these must match.</param>
/// <param name="User">The user as which a bearer token acts. The first matching rule counts.</param>
/// <param name="Roles">The roles of a person who signs on. All matching rules count.</param>
public sealed record IssuerRule(IReadOnlyList<ClaimPattern> Claims, string User, IReadOnlyList<string> Roles)
{
    /// <summary>True if the rule names roles, and no user.</summary>
    public bool IsForPeople => User.Length == 0;

    /// <summary>True if both rules have the same content.</summary>
    public bool IsSameAs(IssuerRule other) =>
        User == other.User && Claims.SequenceEqual(other.Claims) && Roles.SequenceEqual(other.Roles);

    internal static IssuerRule Read(ref AuthCodec source)
    {
        ClaimPattern[] claims = new ClaimPattern[source.ReadCount()];
        for (int i = 0; i < claims.Length; i++)
        {
            claims[i] = new ClaimPattern(source.ReadText(), source.ReadText());
        }

        return new IssuerRule(claims, source.ReadText(), source.ReadTexts());
    }

    internal void Write(IBufferWriter<byte> target)
    {
        target.WriteFields(Claims.Count);
        foreach (ClaimPattern claim in Claims)
        {
            AuthCodec.Write(target, claim.Path);
            AuthCodec.Write(target, claim.Value);
        }

        AuthCodec.Write(target, User);
        AuthCodec.Write(target, Roles);
    }
}

/// <summary>A condition on one claim.</summary>
/// <param name="Path">A JSON Pointer into the claims (RFC 6901). If it leads to a list, one item must match.</param>
/// <param name="Value">The exact text, or a prefix with <c>*</c> after it.</param>
public readonly record struct ClaimPattern(string Path, string Value);

namespace RaftStore.Kv.Auth;

/// <summary>A role, an account or an issuer, as the cluster stores it.</summary>
/// <param name="Name">See <see cref="IsName"/>.</param>
public abstract record AuthRecord(string Name)
{
    /// <summary>The longest name, in UTF-16 code units.</summary>
    public const int MaxNameLength = 1024;

    /// <summary>The longest name in the HTTP API; see <see cref="IsPlainName"/>.</summary>
    public const int MaxPlainNameLength = 64;

    /// <summary>The longest record, in bytes.</summary>
    public const int MaxBytes = 64 << 10;

    /// <summary>Distinguishes records that share a name.</summary>
    internal abstract AuthRecordKind Kind { get; }

    /// <summary>The record's unique key.</summary>
    internal AuthRecordId Id => new(Kind, Name);

    /// <summary>The length of the record in bytes.</summary>
    public int EncodedBytes => ToRecord().Length;

    /// <summary>True if both records are stored as the same bytes.</summary>
    public bool HasSameContentAs(AuthRecord? other) =>
        other is not null && ToRecord().AsSpan().SequenceEqual(other.ToRecord());

    /// <summary>True if the text is a valid name: 1 to <see cref="MaxNameLength"/> characters.</summary>
    public static bool IsName(string text) => text.Length is >= 1 and <= MaxNameLength;

    /// <summary>
    /// True for a short name of letters, digits, '.', '_' and '-'. The HTTP API creates only such names. A URL cannot
    /// name "." or "..", so they could never be deleted.
    /// </summary>
    public static bool IsPlainName(string text) =>
        text is not ("." or "..")
        && text.Length is >= 1 and <= MaxPlainNameLength
        && text.All(character => char.IsAsciiLetterOrDigit(character) || character is '.' or '_' or '-');

    internal byte[] ToRecord()
    {
        ArrayBufferWriter<byte> target = new(128);
        target.WriteFields((long)Kind);
        AuthCodec.Write(target, Name);
        WriteRest(target);
        return target.WrittenSpan.ToArray();
    }

    /// <summary>Decodes a record; null if it is invalid.</summary>
    internal static AuthRecord? Read(ReadOnlySpan<byte> record)
    {
        AuthCodec source = new(record);
        long kind = source.ReadNumber();
        string name = source.ReadText();
        AuthRecord? read = (AuthRecordKind)kind switch
        {
            AuthRecordKind.Role => AuthRole.Read(name, ref source),
            AuthRecordKind.User or AuthRecordKind.Token or AuthRecordKind.Person => AuthAccount.Read(
                name,
                (AuthRecordKind)kind,
                ref source
            ),
            AuthRecordKind.Issuer => AuthIssuer.Read(name, ref source),
            _ => null,
        };
        return source.IsAtEnd && IsName(name) && record.Length <= MaxBytes ? read : null;
    }

    private protected abstract void WriteRest(IBufferWriter<byte> target);
}

/// <summary>The kind of a record. The enum's values are stored in the Raft log, so never reuse a value.</summary>
internal enum AuthRecordKind : long
{
    Role = 1,

    User = 2,

    /// <summary>A machine token.</summary>
    Token = 3,

    Issuer = 4,

    /// <summary>An account that single sign-on has created.</summary>
    Person = 5,
}

internal readonly record struct AuthRecordId(AuthRecordKind Kind, string Name) : IComparable<AuthRecordId>
{
    /// <inheritdoc/>
    public int CompareTo(AuthRecordId other) =>
        Kind == other.Kind ? string.CompareOrdinal(Name, other.Name) : Kind.CompareTo(other.Kind);
}

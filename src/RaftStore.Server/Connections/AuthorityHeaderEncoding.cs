namespace RaftStore.Server.Connections;

/// <summary>Decodes the host of an HTTP/2 request, and strips the scheme that etcd 3.4's client puts in front of the host. Kestrel uses this encoding for
/// <c>:authority</c>. With the default encoding, Kestrel would refuse requests from etcd 3.4's client.</summary>
internal sealed class AuthorityHeaderEncoding : ASCIIEncoding
{
    private static ReadOnlySpan<byte> Mark => "://"u8;

    /// <inheritdoc/>
    public override int GetCharCount(ReadOnlySpan<byte> bytes) => base.GetCharCount(HostIn(bytes));

    /// <inheritdoc/>
    public override int GetChars(ReadOnlySpan<byte> bytes, Span<char> chars) => base.GetChars(HostIn(bytes), chars);

    /// <inheritdoc/>
    public override unsafe int GetCharCount(byte* bytes, int count) => GetCharCount(new ReadOnlySpan<byte>(bytes, count));

    /// <inheritdoc/>
    public override unsafe int GetChars(byte* bytes, int byteCount, char* chars, int charCount) =>
        GetChars(new ReadOnlySpan<byte>(bytes, byteCount), new Span<char>(chars, charCount));

    private static ReadOnlySpan<byte> HostIn(ReadOnlySpan<byte> bytes)
    {
        int mark = bytes.IndexOf(Mark);
        return mark < 0 ? bytes : bytes[(mark + Mark.Length)..];
    }
}

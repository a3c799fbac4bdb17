namespace RaftStore.Server.Connections;

/// <summary>
/// Decodes the <c>:authority</c> of an HTTP/2 request, and replaces it if it is not <c>HOST[:PORT]</c>. Kestrel would
/// refuse such a request, but etcd ignores the header. Its clients send a URL (3.4), a list of endpoints (3.5.0, etcd's
/// issue 13192), only a port, or the path of a socket.
/// </summary>
internal sealed class AuthorityHeaderEncoding : ASCIIEncoding
{
    private static readonly SearchValues<byte> NameBytes = SearchValues.Create(
        "-._0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"u8
    );
    private static readonly SearchValues<byte> AddressBytes = SearchValues.Create(".:0123456789abcdefABCDEF"u8);

    /// <inheritdoc/>
    public override int GetCharCount(ReadOnlySpan<byte> bytes) => base.GetCharCount(HostIn(bytes));

    /// <inheritdoc/>
    public override int GetChars(ReadOnlySpan<byte> bytes, Span<char> chars) => base.GetChars(HostIn(bytes), chars);

    /// <inheritdoc/>
    public override unsafe int GetCharCount(byte* bytes, int count) =>
        GetCharCount(new ReadOnlySpan<byte>(bytes, count));

    /// <inheritdoc/>
    public override unsafe int GetChars(byte* bytes, int byteCount, char* chars, int charCount) =>
        GetChars(new ReadOnlySpan<byte>(bytes, byteCount), new Span<char>(chars, charCount));

    private static ReadOnlySpan<byte> HostIn(ReadOnlySpan<byte> bytes)
    {
        ReadOnlySpan<byte> beforeDigits = bytes.TrimEnd("0123456789"u8);
        ReadOnlySpan<byte> host =
            beforeDigits.Length < bytes.Length && beforeDigits is [.. var beforePort, (byte)':'] ? beforePort : bytes;
        bool isValid = host is [(byte)'[', .. { Length: > 2 } address, (byte)']']
            ? !address.ContainsAnyExcept(AddressBytes)
            : !host.IsEmpty && !host.ContainsAnyExcept(NameBytes);
        return isValid ? bytes : "host.invalid"u8;
    }
}

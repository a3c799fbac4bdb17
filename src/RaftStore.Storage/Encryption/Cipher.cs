using System.Security.Cryptography;

namespace RaftStore.Storage.Encryption;

/// <summary>
/// AES-256-GCM with a random nonce for each message (NIST SP 800-38D §8.2.2). A position in a file would not do as a
/// nonce: a torn write is overwritten, and two copies of a disk go on at the same position. Not thread-safe.
/// </summary>
/// <remarks><code>12 bytes of nonce | 16 bytes of tag | the ciphertext</code></remarks>
internal sealed class Cipher(ReadOnlySpan<byte> key, Action<Span<byte>> fillRandom) : IDisposable
{
    internal const int NonceBytes = 12;
    internal const int TagBytes = 16;
    internal const int OverheadBytes = NonceBytes + TagBytes;

    private readonly AesGcm _aes = new(key, TagBytes);

    /// <inheritdoc/>
    public void Dispose() => _aes.Dispose();

    /// <param name="message">
    /// Receives the result, which is <see cref="OverheadBytes"/> longer than the plaintext.
    /// </param>
    internal void Encrypt(ReadOnlySpan<byte> plaintext, ReadOnlySpan<byte> associatedData, Span<byte> message)
    {
        Span<byte> nonce = message[..NonceBytes];
        fillRandom(nonce);
        _aes.Encrypt(nonce, plaintext, message[OverheadBytes..], message[NonceBytes..OverheadBytes], associatedData);
    }

    /// <returns>False if the message is not authentic.</returns>
    internal bool TryDecrypt(ReadOnlySpan<byte> message, ReadOnlySpan<byte> associatedData, Span<byte> plaintext)
    {
        try
        {
            _aes.Decrypt(
                message[..NonceBytes],
                message[OverheadBytes..],
                message[NonceBytes..OverheadBytes],
                plaintext,
                associatedData
            );
            return true;
        }
        catch (AuthenticationTagMismatchException)
        {
            return false;
        }
    }
}

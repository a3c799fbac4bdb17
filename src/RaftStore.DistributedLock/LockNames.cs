using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;

namespace RaftStore.DistributedLock;

/// <summary>Maps any string to a lock name that the store accepts. Different strings get different names.</summary>
internal static class LockNames
{
    /// <summary>The store's limit.</summary>
    private const int MaxNameBytes = 1024;

    /// <summary>
    /// The prefix of hashed names. To prevent collisions, a user's lock name is always hashed if it begins with this
    /// prefix.
    /// </summary>
    private const string HashMarker = "sha256:";

    /// <summary>
    /// A longer name of a queue is hashed. The rest of the store's limit is left for a caller's id, and for the prefix
    /// of a scoped client.
    /// </summary>
    private const int MaxQueueBytes = MaxNameBytes / 2;

    /// <summary>
    /// Returns the prefix of a queue's keys. Slashes in the name are escaped, so that no queue contains another.
    /// </summary>
    public static string ToQueue(string prefix, string name) =>
        ToStoreName(prefix, name.Replace("%", "%25").Replace("/", "%2F"), MaxQueueBytes) + "/";

    public static string ToStoreName(string prefix, string name, int maxBytes = MaxNameBytes)
    {
        string plain = prefix + name;
        bool isUsable =
            plain.Length > 0 && IsValidText(plain, maxBytes) && !name.StartsWith(HashMarker, StringComparison.Ordinal);
        return isUsable
            ? plain
            : prefix + HashMarker + Convert.ToHexString(SHA256.HashData(MemoryMarshal.AsBytes(name.AsSpan())));
    }

    /// <summary>
    /// False if the text is too long, or contains NUL, an unpaired surrogate, or a "." or ".." segment. URL parsers
    /// would remove "." and ".." segments.
    /// </summary>
    public static bool IsValidText(string text, int maxBytes)
    {
        byte[] bytes = Encoding.UTF8.GetBytes(text);
        return bytes.Length <= maxBytes
            && !text.Contains('\0')
            && Encoding.UTF8.GetString(bytes) == text
            && !text.Split('/').Any(segment => segment is "." or "..");
    }
}

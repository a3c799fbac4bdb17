using System.Globalization;

namespace RaftStore.Orleans;

/// <summary>
/// An ETag is a key's mod revision in decimal. Revisions are never reused, not even after a deletion or a restore.
/// </summary>
internal static class ETags
{
    /// <summary>A revision so high that no key ever has it.</summary>
    private const long Unreachable = long.MaxValue;

    public static string Of(long revision) => revision.ToString(CultureInfo.InvariantCulture);

    /// <summary>
    /// The mod revision that a conditional write expects. A missing ETag converts to 0, which means that the key must
    /// not exist. A non-numeric ETag never matches.
    /// </summary>
    public static long ToRevision(string? etag)
    {
        if (string.IsNullOrEmpty(etag))
        {
            return 0;
        }

        return long.TryParse(etag, NumberStyles.None, CultureInfo.InvariantCulture, out long revision)
            ? revision
            : Unreachable;
    }
}

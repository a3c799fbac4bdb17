using Microsoft.Extensions.Options;

namespace RaftStore.Caching;

/// <summary>The options of <c>AddRaftStoreCache</c>.</summary>
public sealed class RaftStoreCacheOptions
{
    /// <summary>With the longest cache key, a store key still fits in a request line.</summary>
    private const int MaxPrefixChars = 256;

    /// <summary>Precedes every key in the store; 1 to 256 characters. The default is <c>cache/</c>. Instances with the same prefix share their entries. The
    /// user needs permission to read and write keys with this prefix.</summary>
    public string KeyPrefix { get; set; } = "cache/";

    /// <summary>The cluster's setting <c>valueBytesMax</c>; the default is 1.5 MiB. An entry's header takes 25 of these bytes. A larger entry throws
    /// <see cref="ArgumentException"/>, and is not sent.</summary>
    public int MaxEntryBytes { get; set; } = 1536 * 1024;

    /// <summary>The service key of the <c>IRaftStoreClient</c> to use; null for the client without a key.</summary>
    public object? ClientKey { get; set; }

    internal sealed class Validator : IValidateOptions<RaftStoreCacheOptions>
    {
        public ValidateOptionsResult Validate(string? name, RaftStoreCacheOptions options) => options switch
        {
            { KeyPrefix: not { Length: > 0 and <= MaxPrefixChars } } => Fail($"{nameof(KeyPrefix)} must have 1 to {MaxPrefixChars} characters"),
            { MaxEntryBytes: <= CacheEntry.HeaderBytes } => Fail($"{nameof(MaxEntryBytes)} must be more than {CacheEntry.HeaderBytes}"),
            _ => ValidateOptionsResult.Success,
        };

        private static ValidateOptionsResult Fail(string error) => ValidateOptionsResult.Fail($"{nameof(RaftStoreCacheOptions)}.{error}.");
    }
}

using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;

namespace RaftStore.Caching;

/// <summary>The options of <c>AddRaftStoreCache</c>.</summary>
public sealed class RaftStoreCacheOptions
{
    /// <summary>The length limit of the key prefix, chosen so that the prefix plus the longest cache key fits in an HTTP request line.</summary>
    private const int MaxPrefixChars = 256;

    /// <summary>The prefix of every key that the cache stores; 1 to 256 characters. The default is <c>cache/</c>. Instances with the same prefix share their
    /// entries. The user needs permission to read and write keys with this prefix.</summary>
    public string KeyPrefix { get; set; } = "cache/";

    /// <summary>The maximum size of an entry, which should match the cluster's setting <c>valueBytesMax</c>; the default is 1.5 MiB. An entry's size includes a
    /// 25-byte header. Writing an entry that exceeds this limit throws <see cref="ArgumentException"/>, and sends nothing.</summary>
    public int MaxEntryBytes { get; set; } = 1536 * 1024;

    /// <summary>The service key of the <c>IRaftStoreClient</c> to use; null for the client without a key.</summary>
    public object? ClientKey { get; set; }

    /// <summary>Describes the first invalid option; null if all are valid.</summary>
    private string? FindError() =>
        KeyPrefix is not { Length: > 0 and <= MaxPrefixChars } ? $"{nameof(KeyPrefix)} must have 1 to {MaxPrefixChars} characters"
        : MaxEntryBytes <= CacheEntry.HeaderBytes ? $"{nameof(MaxEntryBytes)} must be more than {CacheEntry.HeaderBytes}"
        : null;

    internal sealed class OptionsValidator(IServiceProvider services) : IValidateOptions<RaftStoreCacheOptions>
    {
        public ValidateOptionsResult Validate(string? name, RaftStoreCacheOptions options)
        {
            if (options.FindError() is { } error)
            {
                return ValidateOptionsResult.Fail($"{nameof(RaftStoreCacheOptions)}.{error}.");
            }

            _ = services.GetRaftStoreClient(options.ClientKey); // Throws if there is none.
            return ValidateOptionsResult.Success;
        }
    }
}

using System.Text;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;

namespace RaftStore.DistributedLock;

/// <summary>The options of a <see cref="RaftStoreDistributedLockProvider"/>.</summary>
public sealed class RaftStoreDistributedLockOptions
{
    /// <summary>
    /// The longest prefix. The prefix and a hashed name must together fit the store's limit of 1,024 bytes.
    /// </summary>
    private const int MaxPrefixBytes = 512;

    /// <summary>The client's limit.</summary>
    private const int MaxOwnerBytes = 900;

    /// <summary>
    /// A prefix that is added to every lock name in the store; at most 512 bytes of UTF-8. The user needs permission to
    /// write keys with this prefix. Semaphores and reader-writer locks also need permission to read them, and are
    /// stored below <c>semaphores/</c> and <c>rwlocks/</c> after the prefix. By default there is no prefix, so this
    /// provider shares its lock names with <c>IRaftStoreClient.Locks</c> and <c>kvctl lock</c>.
    /// </summary>
    public string KeyPrefix { get; set; } = "";

    /// <summary>
    /// How long a lock stays held after its holder dies; from a second to a day. The default is 10 seconds. With less
    /// than 3 seconds, a holder may lose its lock when the store's leader fails.
    /// </summary>
    public TimeSpan Ttl { get; set; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// A label that operators see beside the host and process; at most 900 bytes of UTF-8. Holders with the same label
    /// still exclude each other.
    /// </summary>
    public string? Owner { get; set; }

    /// <summary>
    /// The service key of the <c>IRaftStoreClient</c> that <c>AddRaftStoreDistributedLock</c> uses; null for the
    /// default client.
    /// </summary>
    public object? ClientKey { get; set; }

    /// <summary>
    /// The clock for the timeouts of semaphores and reader-writer locks; null for the host's clock, or else the
    /// system's.
    /// </summary>
    public TimeProvider? TimeProvider { get; set; }

    /// <summary>Describes the first invalid option; null if all are valid.</summary>
    internal string? FindError() =>
        DescribeInvalidOption() is { } error ? $"{nameof(RaftStoreDistributedLockOptions)}.{error}." : null;

    private string? DescribeInvalidOption()
    {
        if (KeyPrefix is null || !LockNames.IsValidText(KeyPrefix, MaxPrefixBytes))
        {
            return $"{nameof(KeyPrefix)} must have at most {MaxPrefixBytes} bytes of UTF-8, no zero byte, "
                + "and no segment '.' or '..'";
        }

        if (Ttl < TimeSpan.FromSeconds(1) || Ttl > TimeSpan.FromDays(1))
        {
            return $"{nameof(Ttl)} is {Ttl}, but must be between a second and a day";
        }

        if (Encoding.UTF8.GetByteCount(Owner ?? "") > MaxOwnerBytes)
        {
            return $"{nameof(Owner)} must have at most {MaxOwnerBytes} bytes of UTF-8";
        }

        return null;
    }

    internal sealed class OptionsValidator(IServiceProvider services)
        : IValidateOptions<RaftStoreDistributedLockOptions>
    {
        public ValidateOptionsResult Validate(string? name, RaftStoreDistributedLockOptions options)
        {
            if (options.FindError() is { } error)
            {
                return ValidateOptionsResult.Fail(error);
            }

            _ = services.GetRaftStoreClient(options.ClientKey); // Throws if there is none.
            return ValidateOptionsResult.Success;
        }
    }
}

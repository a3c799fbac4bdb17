using RaftStore.Client;

namespace RaftStore.Configuration;

/// <summary>The options of <c>AddRaftStore</c>.</summary>
public sealed class RaftStoreConfigurationOptions
{
    /// <summary>
    /// A file that caches the latest values, so that the application can start while the store is down. Null by
    /// default. The file is replaced atomically and is not encrypted. On Unix, only the owner can read the file; on
    /// Windows, the file inherits the directory's permissions. Do not share a cache file between configuration sources.
    /// </summary>
    public string? LastGoodCopyPath { get; set; }

    /// <summary>
    /// Whether to start without values if the store is down and there is no usable cache file. An optional source loads
    /// its values as soon as the store is available again. Startup still fails if the credentials are wrong or a
    /// permission is missing.
    /// </summary>
    public bool Optional { get; set; }

    /// <summary>
    /// Whether to try each revision against the options classes that the application binds to its configuration, with
    /// their validation. A revision that fails is neither published nor saved as the last good copy. The log and the
    /// health check <c>raftstore-configuration</c> name it, and the next valid revision applies.
    /// </summary>
    /// <remarks>
    /// This needs a host, and begins when that is built. If the store's revision fails then, the last good copy
    /// replaces it. Without a valid copy, building the host fails.
    /// </remarks>
    public bool ValidateOptions { get; set; }

    /// <summary>
    /// The keys, without the prefix, that each hold a whole JSON file such as <c>appsettings.json</c>. A later document
    /// overrides an earlier one, and all other keys override the documents. A missing key is skipped.
    /// </summary>
    /// <remarks>
    /// Invalid JSON is logged, and the key keeps its last valid values. If it has none at startup, loading fails unless
    /// <see cref="Optional"/> is set.
    /// </remarks>
    public IList<string> JsonDocuments { get; } = [];

    /// <summary>
    /// Selects the keys, without the prefix, whose value is a JSON object; null for none. Such a key is a section: if
    /// <c>Routes/shop</c> holds <c>{"Order":1}</c>, the path <c>Routes:shop:Order</c> is 1. Single keys override a
    /// section's values.
    /// </summary>
    /// <inheritdoc cref="JsonDocuments" path="/remarks"/>
    public Func<string, bool>? IsJsonSection { get; set; }

    /// <summary>
    /// Configures the client that this source uses. <see cref="RaftStoreClientOptions.Timeout"/> limits how long
    /// startup waits for the store. If <see cref="RaftStoreClientOptions.LoggerFactory"/> is set, the source logs to it
    /// instead of to the host's logger.
    /// </summary>
    public Action<RaftStoreClientOptions>? ConfigureClient { get; set; }
}

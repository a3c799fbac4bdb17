using RaftStore.Client;

namespace RaftStore.Configuration;

/// <summary>The options of <c>AddRaftStore</c>.</summary>
public sealed class RaftStoreConfigurationOptions
{
    /// <summary>A file that holds the latest values, for a start while the store is down; null, the default, keeps none. The file is replaced atomically and
    /// is not encrypted. On Unix only its owner can read it; on Windows it inherits the directory's permissions. Give each source its own file.</summary>
    public string? LastGoodCopyPath { get; set; }

    /// <summary>Whether to start without values if the store is down and there is no usable copy. The values then arrive by a reload. Wrong credentials and
    /// missing permissions fail the start regardless.</summary>
    public bool Optional { get; set; }

    /// <summary>Changes the options of the source's own client. Its <see cref="RaftStoreClientOptions.Timeout"/> is how long the start waits for the store.
    /// Its <see cref="RaftStoreClientOptions.LoggerFactory"/>, if set, gets the source's logs instead of the host.</summary>
    public Action<RaftStoreClientOptions>? ConfigureClient { get; set; }
}

using Microsoft.Extensions.Configuration;
using RaftStore.Client;

namespace RaftStore.Configuration;

/// <summary>
/// The source that <c>AddRaftStore</c> adds. A <see cref="ConfigurationManager"/> rebuilds this source whenever the
/// list of sources is edited.
/// </summary>
internal sealed class RaftStoreConfigurationSource(
    string prefix,
    RaftStoreConfigurationOptions options,
    Func<IConfigurationBuilder, RaftStoreClientOptions> readClientOptions
) : IConfigurationSource
{
    public IConfigurationProvider Build(IConfigurationBuilder builder) =>
        new RaftStoreConfigurationProvider(prefix, options, readClientOptions(builder));
}

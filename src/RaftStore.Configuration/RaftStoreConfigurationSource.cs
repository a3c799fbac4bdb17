using Microsoft.Extensions.Configuration;
using RaftStore.Client;

namespace RaftStore.Configuration;

/// <summary>One call of <c>AddRaftStore</c>. A <see cref="ConfigurationManager"/> builds it again whenever its list of sources is edited.</summary>
internal sealed class RaftStoreConfigurationSource(
    string prefix, RaftStoreConfigurationOptions options, Func<IConfigurationBuilder, RaftStoreClientOptions> readClientOptions) : IConfigurationSource
{
    public IConfigurationProvider Build(IConfigurationBuilder builder) => new RaftStoreConfigurationProvider(prefix, options, readClientOptions(builder));
}

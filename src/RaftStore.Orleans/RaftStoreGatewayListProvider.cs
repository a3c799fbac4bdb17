using Orleans.Configuration;
using Orleans.Messaging;

namespace RaftStore.Orleans;

/// <summary>
/// Tells an Orleans client the gateways of the active silos. This provider reads the membership table, but never writes
/// it.
/// </summary>
internal sealed class RaftStoreGatewayListProvider(RaftStoreMembershipTable table, GatewayOptions options)
    : IGatewayListProvider
{
    public TimeSpan MaxStaleness => options.GatewayListRefreshPeriod;

    public bool IsUpdatable => true;

    public Task InitializeGatewayListProviderAsync(CancellationToken cancellationToken = default) =>
        table.InitializeMembershipTableAsync(tryInitTableVersion: false, cancellationToken);

    public async Task<IList<Uri>> GetGatewaysAsync(CancellationToken cancellationToken = default) =>
        [
            .. (await table.ReadAllAsync(cancellationToken).ConfigureAwait(false))
                .Members.Select(member => member.Item1)
                .Where(silo => silo.Status == SiloStatus.Active && silo.ProxyPort != 0)
                .Select(silo =>
                    SiloAddress
                        .New(silo.SiloAddress.Endpoint.Address, silo.ProxyPort, silo.SiloAddress.Generation)
                        .ToGatewayUri()
                ),
        ];

    public Task InitializeGatewayListProvider() => InitializeGatewayListProviderAsync();

    public Task<IList<Uri>> GetGateways() => GetGatewaysAsync();
}

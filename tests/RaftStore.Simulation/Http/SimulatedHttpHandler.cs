using RaftStore.Simulation.Applications;

namespace RaftStore.Simulation.Http;

/// <summary>Takes the place of the client's sockets.</summary>
/// <param name="faultsPerMille">The rate of packets that are late or lost.</param>
internal sealed class SimulatedHttpHandler(
    ClientMachine client,
    SimulatedServers servers,
    int faultsPerMille,
    RetryMeter retries
) : HttpMessageHandler
{
    protected override async Task<HttpResponseMessage> SendAsync(
        HttpRequestMessage request,
        CancellationToken cancellationToken
    )
    {
        retries.OnRequest(request);
        try
        {
            HttpResponseMessage response = await new HttpExchange(client, servers, request, faultsPerMille).SendAsync(
                cancellationToken
            );
            retries.OnResponse(request);
            return response;
        }
        catch (HttpRequestException)
        {
            retries.OnFailure(request);
            throw;
        }
    }
}

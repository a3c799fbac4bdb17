using RaftStore.Client;
using RaftStore.Simulation.Applications;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Http;

/// <summary>
/// Checks the retry budget on the wire: while only probes get responses, the client repeats failed puts no faster than
/// its budget allows.
/// </summary>
internal sealed class RetryMeter(ClientMachine client)
{
    /// <summary>The idempotency keys of the puts whose last attempt has failed.</summary>
    private readonly HashSet<string> _failed = [];

    private long _servedMs;
    private int _retries;

    public void OnRequest(HttpRequestMessage request)
    {
        if (KeyOf(request) is { } key && _failed.Remove(key))
        {
            // Calls may have taken their tokens before the last response, and then waited for a connection.
            long elapsedMs = client.World.Events.NowMs - _servedMs;
            long allowed = (2 * RetryBudget.MaxTokens) + (RetryBudget.TokensPerSecond * elapsedMs / 1000);
            if (++_retries > allowed)
            {
                client.Fail(
                    new SimulationFailureException(
                        $"{client.Name} retries {_retries} puts within {elapsedMs} ms, although none succeeds"
                    )
                );
            }

            client.World.Coverage.Hit("retry budget exhausted", _retries == RetryBudget.MaxTokens ? 1 : 0);
        }
    }

    public void OnResponse(HttpRequestMessage request)
    {
        if (!HttpExchange.IsProbe(request))
        {
            (_servedMs, _retries) = (client.World.Events.NowMs, 0);
        }
    }

    public void OnFailure(HttpRequestMessage request)
    {
        if (KeyOf(request) is { } key)
        {
            _failed.Add(key);
        }
    }

    private static string? KeyOf(HttpRequestMessage request) =>
        request.Method == HttpMethod.Put
        && request.Headers.TryGetValues("Idempotency-Key", out IEnumerable<string>? keys)
            ? keys.Single()
            : null;
}

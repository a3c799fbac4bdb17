namespace RaftStore.Orleans.Tests;

/// <summary>
/// Runs an action after the store has responded to a request for keys, and before the client sees the response.
/// </summary>
internal sealed class InterceptingHandler(HttpMessageHandler inner, Func<HttpRequestMessage, Task> afterResponse)
    : DelegatingHandler(inner)
{
    public static Action<RaftStoreClientOptions> Attach(Func<HttpRequestMessage, Task> afterResponse) =>
        options => options.ConfigureHandler = inner => new InterceptingHandler(inner, afterResponse);

    protected override async Task<HttpResponseMessage> SendAsync(
        HttpRequestMessage request,
        CancellationToken cancellationToken
    )
    {
        HttpResponseMessage response = await base.SendAsync(request, cancellationToken);
        if (request.RequestUri!.AbsolutePath.StartsWith("/v1/kv") || request.RequestUri.AbsolutePath == "/v1/txn")
        {
            await response.Content.LoadIntoBufferAsync(cancellationToken);
            await afterResponse(request);
        }

        return response;
    }
}

using Amazon.Runtime;

namespace RaftStore.Backup;

/// <summary>Keeps the AWS SDK's code off the threads that serve sockets.</summary>
/// <remarks>The server runs I/O continuations directly on its socket threads, and the SDK parses a response with blocking reads. Parsing on a socket thread
/// would stall client connections, and could deadlock if the same thread has to receive the rest of the response.</remarks>
internal sealed class S3HttpClientFactory : HttpClientFactory
{
    /// <summary>The size limit of buffered responses; downloads are not buffered. A listing of 1,000 files has less than 1 MiB.</summary>
    private const int MaxResponseBytes = 4 << 20;

    public override HttpClient CreateHttpClient(IClientConfig clientConfig) =>
        new(new BufferingHandler { InnerHandler = new SocketsHttpHandler { AllowAutoRedirect = false } });

    private sealed class BufferingHandler : DelegatingHandler
    {
        protected override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
        {
            HttpResponseMessage response = await base.SendAsync(request, cancellationToken);

            // Buffer only the responses that the SDK parses. The SDK does not parse downloads, and a response to HEAD has no body.
            if (request.Method != HttpMethod.Head && !(request.Headers.Contains("Range") && response.IsSuccessStatusCode))
            {
                await response.Content.LoadIntoBufferAsync(MaxResponseBytes, cancellationToken);
            }

            // Move from the socket thread to the thread pool.
            await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            return response;
        }
    }
}

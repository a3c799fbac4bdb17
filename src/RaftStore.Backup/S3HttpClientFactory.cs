using System.Security.Cryptography.X509Certificates;
using Amazon.Runtime;
using RaftStore.Contracts.Tls;

namespace RaftStore.Backup;

/// <summary>Keeps the AWS SDK's code off the threads that serve sockets.</summary>
/// <remarks>
/// RaftStore's server runs I/O continuations directly on its socket threads. The AWS SDK blocks its thread while it
/// parses a response. Parsing on a socket thread would stall client connections, and could deadlock if the same thread
/// has to receive the rest of the response.
/// </remarks>
/// <param name="authorities">The only CAs to trust; null for the system's.</param>
internal sealed class S3HttpClientFactory(X509Certificate2Collection? authorities) : HttpClientFactory
{
    /// <summary>
    /// The size limit of buffered responses; downloads are not buffered. A listing of 1,000 files has less than 1 MiB.
    /// </summary>
    private const int MaxResponseBytes = 4 << 20;

    public override HttpClient CreateHttpClient(IClientConfig clientConfig)
    {
        SocketsHttpHandler sockets = new() { AllowAutoRedirect = false };
        sockets.SslOptions.ExplainRefusals();
        if (authorities is not null)
        {
            sockets.SslOptions.Trust(authorities);
        }

        // AwsConnection gives each request its own timeout.
        return new HttpClient(new BufferingHandler { InnerHandler = sockets }) { Timeout = Timeout.InfiniteTimeSpan };
    }

    private sealed class BufferingHandler : DelegatingHandler
    {
        protected override async Task<HttpResponseMessage> SendAsync(
            HttpRequestMessage request,
            CancellationToken cancellationToken
        )
        {
            HttpResponseMessage response = await base.SendAsync(request, cancellationToken);

            // Buffer a response only if the AWS SDK will parse its body. The SDK does not parse downloads.
            if (!(request.Headers.Contains("Range") && response.IsSuccessStatusCode))
            {
                await response.Content.LoadIntoBufferAsync(MaxResponseBytes, cancellationToken);
            }

            // Move from the socket thread to the thread pool.
            await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            return response;
        }
    }
}

using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Amazon;
using Amazon.Runtime;
using Amazon.RuntimeDependencies;
using RaftStore.Contracts.Tls;

namespace RaftStore.Backup;

/// <summary>
/// What requests to S3 and to STS have in common: the <c>AWS_*</c> variables, the timeout, and the explanation of a
/// failure.
/// </summary>
/// <param name="environment">Returns the value of a variable, or null.</param>
/// <param name="cancellation">Cancels all requests.</param>
internal sealed class AwsConnection(Func<string, string?> environment, CancellationToken cancellation)
{
    /// <summary>
    /// The timeout of a request, including retries. To upload an 8 MiB part within this timeout, the link must carry
    /// about 300 KiB/s.
    /// </summary>
    private const int TimeoutSeconds = 30;

    /// <summary>Null if the variable is not set, or is empty.</summary>
    public string? Variable(string name) => environment(name) is { Length: > 0 } value ? value : null;

    /// <summary>Reads <c>AWS_CA_BUNDLE</c>, which AWSSDK.Core 4.0 ignores. Null if the system's CAs apply.</summary>
    /// <exception cref="BackupException">The file cannot be used.</exception>
    private X509Certificate2Collection? LoadAuthorities()
    {
        if (Variable("AWS_CA_BUNDLE") is not { } path)
        {
            return null;
        }

        try
        {
            X509Certificate2Collection authorities = [];
            authorities.ImportFromPemFile(path);
            return authorities.Count > 0 ? authorities : throw new CryptographicException("It holds no certificate");
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException or CryptographicException)
        {
            throw new BackupException(
                BackupError.Unavailable,
                $"AWS_CA_BUNDLE={path} must name a PEM file of CA certificates. {failure.Message.TrimEnd('.')}",
                failure
            );
        }
    }

    /// <summary>Sets the region, the server and the trusted CAs.</summary>
    /// <param name="url">The server's URL; null for <c>AWS_ENDPOINT_URL</c>, or else Amazon's server.</param>
    public T Configure<T>(T config, string? url)
        where T : ClientConfig
    {
        string region = Variable("AWS_REGION") ?? Variable("AWS_DEFAULT_REGION") ?? "us-east-1";
        config.MaxErrorRetry = 2;
        config.HttpClientFactory = new S3HttpClientFactory(LoadAuthorities());
        if ((url ?? Variable("AWS_ENDPOINT_URL")) is { } server)
        {
            config.ServiceURL = server;
            config.AuthenticationRegion = region;
        }
        else
        {
            config.RegionEndpoint = RegionEndpoint.GetBySystemName(region);
        }

        return config;
    }

    /// <summary>Runs a request, and blocks until it ends.</summary>
    /// <param name="subject">The start of an error message.</param>
    /// <param name="timeoutSeconds">Null for the usual timeout.</param>
    /// <exception cref="BackupException">The request failed. The inner exception is the SDK's.</exception>
    public T Send<T>(string subject, Func<CancellationToken, Task<T>> request, int? timeoutSeconds = null)
    {
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        try
        {
#pragma warning disable VSTHRD002 // The SDK has no blocking calls, and the callers run on their own threads.
            Task<T> sending = request(deadline.Token);
            if (Task.WaitAny([sending], TimeSpan.FromSeconds(timeoutSeconds ?? TimeoutSeconds)) < 0)
            {
                deadline.Cancel();
            }

            return sending.GetAwaiter().GetResult();
#pragma warning restore VSTHRD002
        }
        catch (Exception failure) when (failure is not BackupException && !cancellation.IsCancellationRequested)
        {
            BackupError error = failure
                is AmazonServiceException { ErrorCode: "NoSuchKey" or "NoSuchVersion" or "NotFound" }
                ? BackupError.NotFound
                : BackupError.Unavailable;
            throw new BackupException(
                error,
                $"{subject}: {Explain(failure).ReplaceLineEndings(" ").TrimEnd('.', ' ')}",
                failure
            );
        }
    }

    private string Explain(Exception failure) =>
        failure switch
        {
            OperationCanceledException => "no response within the timeout",
            AmazonServiceException { StatusCode: > 0 } refusal =>
                $"{refusal.StatusCode:D} {refusal.ErrorCode}: {refusal.Message}",
            MissingRuntimeDependencyException =>
                "an AWS profile cannot assume a role or use SSO here. Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_ROLE_ARN and "
                    + "AWS_WEB_IDENTITY_TOKEN_FILE",
            HttpRequestException { HttpRequestError: HttpRequestError.SecureConnectionError } => ExplainTls(
                failure.GetBaseException()
            ),
            { InnerException: { } cause } when !failure.Message.Contains(cause.Message) =>
                $"{failure.Message} {Explain(cause)}",
            _ => failure.Message,
        };

    private string ExplainTls(Exception cause) =>
        cause switch
        {
            CertificateRefusedException { HasUnknownCa: true } => Variable("AWS_CA_BUNDLE") is { } path
                ? $"the server's certificate is from an unknown CA. Add that CA to {path} (AWS_CA_BUNDLE)"
                : "the server's certificate is from an unknown CA. Set AWS_CA_BUNDLE to a PEM file with that CA",
            CertificateRefusedException { IsExpired: true } =>
                "the server's certificate has expired, or is not valid yet. Renew it, or correct this machine's clock",
            CertificateRefusedException { IsForAnotherHost: true } =>
                "the server's certificate is for another host name. Use one of its names in the endpoint's URL",
            CertificateRefusedException => $"the server's certificate was refused. {cause.Message}",
            _ => $"the TLS handshake failed. If the server has no TLS, use http://. {cause.Message}",
        };
}

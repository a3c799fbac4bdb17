using System.Net.Sockets;
using System.Security.Authentication;
using RaftStore.Contracts.Tls;

namespace RaftStore.Client;

/// <summary>
/// The result of one attempt: a response or an error. For an error, the result also records whether the request may
/// have been sent.
/// </summary>
internal readonly struct AttemptResult
{
    public AttemptResult(ApiResponse response)
    {
        Response = response;
        MayHaveBeenSent = true;
    }

    public AttemptResult(Exception error, bool mayHaveBeenSent, bool timedOut)
    {
        Error = error;
        MayHaveBeenSent = mayHaveBeenSent;
        TimedOut = timedOut;
    }

    /// <summary>The node's response; null when the attempt failed.</summary>
    public ApiResponse? Response { get; }

    /// <summary>The connection's error; null if a node responded.</summary>
    public Exception? Error { get; }

    /// <summary>Whether bytes of the request may have reached the node.</summary>
    public bool MayHaveBeenSent { get; }

    /// <summary>Whether the client cancelled the attempt before it got a response.</summary>
    public bool TimedOut { get; }

    /// <summary>Whether either side has refused the other's certificate.</summary>
    public bool IsAboutCertificate => Find<CertificateRefusedException>(Error) is not null || IsClientRefused(Error);

    /// <summary>Whether the node has probably refused the client's certificate, or its lack of one.</summary>
    public static bool IsClientRefused(Exception? error) =>
        Find<ConnectionRejectedException>(error) is { InnerException: not TimeoutException }
        || Find<AuthenticationException>(error)?.InnerException is not (null or AuthenticationException);

    /// <summary>Describes the failure, as a phrase that follows the endpoint's address in an error message.</summary>
    public string Describe()
    {
        if (Response is { } response)
        {
            return response.IsSuccess || response.IsOfAnotherCluster
                ? "is not a node of this cluster"
                : $"returned {response.Status}";
        }

        if (!TimedOut && Find<ConnectionRejectedException>(Error) is { } refusal)
        {
            return refusal.Message;
        }

        if (!MayHaveBeenSent)
        {
            return TlsErrorOf(Error)
                ?? Find<SocketException>(Error)?.SocketErrorCode switch
                {
                    SocketError.ConnectionRefused => "refused the connection",
                    SocketError.HostNotFound or SocketError.NoData or SocketError.TryAgain =>
                        "cannot be found (no such host name)",
                    SocketError.HostUnreachable or SocketError.NetworkUnreachable => "is unreachable",
                    { } other => $"could not be reached ({other})",
                    null when !TimedOut && Find<IOException>(Error) is not null =>
                        "closed the connection before it responded",
                    null => "could not be reached in time",
                };
        }

        if (TimedOut)
        {
            return "did not respond in time";
        }

        return Error is InvalidDataException ? Error.Message : "closed the connection before it responded";
    }

    /// <summary>Whether the error occurred before a connection was established.</summary>
    /// <param name="isCancelled">
    /// Whether the attempt was cancelled. The HTTP handler also throws OperationCanceledException when connecting times
    /// out.
    /// </param>
    public static bool NeverConnected(Exception? error, bool isCancelled) =>
        error is OperationCanceledException
            ? !isCancelled
            : Find<ConnectionRejectedException>(error) is { IsBeforeRequests: true }
                || (error as HttpRequestException)?.HttpRequestError
                    is HttpRequestError.ConnectionError
                        or HttpRequestError.NameResolutionError
                        or HttpRequestError.SecureConnectionError;

    private static string? TlsErrorOf(Exception? error) =>
        error switch
        {
            not HttpRequestException { HttpRequestError: HttpRequestError.SecureConnectionError } => null,
            _ when Find<CertificateRefusedException>(error) is { } refusal =>
                $"sent a certificate that is not trusted here, because {FaultIn(refusal)} ({refusal.Message})",
            _ when IsClientRefused(error) =>
                $"refused the TLS handshake, perhaps because of the client certificate ({CauseOf(error)})",
            _ => $"failed the TLS handshake ({CauseOf(error)}); if it has no TLS, try http:// instead of https://",
        };

    private static string CauseOf(Exception error) => error.GetBaseException().Message.TrimEnd('.');

    private static string FaultIn(CertificateRefusedException refusal) =>
        refusal switch
        {
            { IsForAnotherHost: true } => "it is for another host name",
            { IsExpired: true } => "it has expired or is not valid yet",
            { HasUnknownCa: true } => "its CA is unknown",
            _ => "it is invalid",
        };

    private static T? Find<T>(Exception? error)
        where T : Exception => error is null ? null : error as T ?? Find<T>(error.InnerException);
}

using System.Net.Sockets;
using System.Security.Authentication;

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

    /// <summary>Whether a result of <see cref="Describe"/> blames the certificate of either side.</summary>
    public static bool IsAboutCertificate(string? description) => description?.Contains("certificate") == true;

    /// <remarks>
    /// Only the messages say why a handshake failed. The names of the chain's errors in them are never translated.
    /// </remarks>
    private static string? TlsErrorOf(Exception? error) =>
        error switch
        {
            not HttpRequestException { HttpRequestError: HttpRequestError.SecureConnectionError } => null,
            _ when error.GetBaseException() is AuthenticationException { Message: var why }
                    && why.Contains("certificate", StringComparison.OrdinalIgnoreCase) =>
                $"sent a certificate that is not trusted here, because {FaultIn(why)} ({why.TrimEnd('.')})",
            _ when error.GetBaseException().Message is var why
                    && why.Contains("alert", StringComparison.OrdinalIgnoreCase) =>
                $"refused the TLS handshake, perhaps because of the client certificate ({why.TrimEnd('.')})",
            _ => "does not speak TLS; try http:// instead of https://",
        };

    private static string FaultIn(string message)
    {
        if (message.Contains("NameMismatch"))
        {
            return "it is for another host name";
        }

        if (message.Contains("NotTimeValid"))
        {
            return "it has expired or is not valid yet";
        }

        if (message.Contains("PartialChain") || message.Contains("UntrustedRoot"))
        {
            return "its CA is unknown";
        }

        return "it is invalid";
    }

    private static T? Find<T>(Exception? error)
        where T : Exception => error is null ? null : error as T ?? Find<T>(error.InnerException);
}

using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Primitives;

namespace RaftStore.Server.Checks;

/// <summary>
/// Rejects requests with an ambiguous body length, to prevent request smuggling (RFC 9112 §11.2). If a proxy read the
/// length differently, an attacker could inject a request that appears to come from another client.
/// </summary>
internal static class RequestFramingValidator
{
    /// <summary>Checks the headers that give the body's length.</summary>
    /// <returns>
    /// Null if the length is unambiguous; otherwise the error to respond with. The connection is closed after the
    /// error.
    /// </returns>
    public static Problem? Check(HttpContext context)
    {
        IHeaderDictionary headers = context.Request.Headers;
        StringValues codings = headers.TransferEncoding;
        if (codings.Count == 0)
        {
            return null;
        }

        string fault;
        if (headers.ContentLength is not null || headers.ContainsKey("X-Content-Length"))
        {
            // If both headers are present, Kestrel uses Transfer-Encoding and renames Content-Length.
            fault = "A request must not have both Content-Length and Transfer-Encoding. Send one of them.";
        }
        else if (!HttpProtocol.IsHttp11(context.Request.Protocol))
        {
            fault = "HTTP/1.0 has no Transfer-Encoding. Send a Content-Length.";
        }
        else if (codings.Count > 1 || !"chunked".Equals(codings[0], StringComparison.OrdinalIgnoreCase))
        {
            fault = "Transfer-Encoding must be 'chunked', given once. Send the value without any other coding.";
        }
        else
        {
            return null;
        }

        context.Response.Headers.Connection = "close";
        return new Problem(ProblemType.InvalidRequest, fault);
    }

    /// <summary>Reads more of a request's body.</summary>
    /// <exception cref="BadHttpRequestException">The body is malformed, incomplete or too slow.</exception>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public static async ValueTask<ReadResult> ReadBodyAsync(
        this PipeReader body,
        CancellationToken cancellationToken = default
    )
    {
        try
        {
            return await body.ReadAsync(cancellationToken);
        }
        catch (Exception exception)
            when (exception is InvalidOperationException
                || (exception is IOException and not (BadHttpRequestException or ConnectionResetException))
            )
        {
            // Kestrel throws these exceptions for a chunk size above 31 bits, or for a trailer that is not text.
            throw new BadHttpRequestException(
                "The body is malformed: a chunk is too large, or a trailer is not text.",
                exception
            );
        }
    }
}

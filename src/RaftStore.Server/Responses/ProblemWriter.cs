using System.Text.Encodings.Web;
using Microsoft.AspNetCore.Connections.Features;
using RaftStore.Contracts;
using RaftStore.Server.Requests;

namespace RaftStore.Server.Responses;

/// <summary>
/// Writes error responses as <c>application/problem+json</c> (RFC 9457). If a write fails, the error's <c>outcome</c>
/// field says whether the write was applied.
/// </summary>
internal static class ProblemWriter
{
    private static readonly Microsoft.Extensions.Primitives.StringValues Challenges = new([
        "Bearer realm=\"raftstore\"",
        "Basic realm=\"raftstore\"",
    ]);

    /// <summary>JSON options with relaxed escaping, so that quotation marks in error messages stay readable.</summary>
    public static readonly JsonWriterOptions Options = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    /// <summary>Writes the whole response.</summary>
    /// <param name="leader">The leader's name, if known.</param>
    public static void Write(HttpContext context, Problem problem, string? leader)
    {
        HttpResponse response = context.Response;
        bool isTemporary =
            problem.Type.Status is StatusCodes.Status429TooManyRequests or StatusCodes.Status503ServiceUnavailable;

        // These errors arise before the state machine, which alone remembers idempotency keys.
        if (WriteGuardHeaders.IsIdempotent(context.Request) && (isTemporary || problem.IsOfThisNode))
        {
            // The outcome is unknown: this request wrote nothing, but it may be a retry of a request that was applied.
            problem = problem with { IsOutcomeUnknown = true };
        }

        // Clients of Consul's API are told that this is not Consul. One of them shows an error only as plain text.
        bool isPlain = problem.Detail == ConsulRequests.Explanation && ConsulRequests.NeedsPlainText(context.Request);
        byte[] body = isPlain
            ? Encoding.UTF8.GetBytes(problem.Detail)
            : Format(problem, leader, IsWrite(context.Request.Method));
        response.StatusCode = problem.Type.Status;
        response.ContentType = isPlain ? "text/plain" : "application/problem+json";
        response.ContentLength = body.Length;
        if (problem.Allow is not null)
        {
            response.Headers.Allow = problem.Allow;
        }

        if (isTemporary || problem.Type == ProblemType.PrefixQuotaReached)
        {
            response.Headers.RetryAfter = problem.RetryAfterSeconds.ToString(CultureInfo.InvariantCulture);
        }

        if (problem.Type == ProblemType.NoLeader || problem.Type == ProblemType.Diverged)
        {
            // Close the connection after its running requests, so that a TCP load balancer can send the client to
            // another node.
            context.Features.Get<IConnectionLifetimeNotificationFeature>()?.RequestClose();
        }

        if (problem.Type == ProblemType.Unauthenticated)
        {
            // The Basic challenge makes a browser show its own login dialog, even if the page's script has a login
            // form. So a request from a script gets only the Bearer challenge.
            response.Headers.WWWAuthenticate =
                context.Request.Headers.XRequestedWith.Count > 0 ? Challenges[0] : Challenges;
        }

        if (problem.CurrentRevision >= 0)
        {
            response.Headers.ETag = EntityTags.Format(problem.CurrentRevision);
        }

        if (problem.DeletedRevision > 0)
        {
            response.Headers["RaftStore-Deleted-Revision"] = problem.DeletedRevision.ToString(
                CultureInfo.InvariantCulture
            );
        }

        response.BodyWriter.Write(body);
    }

    /// <summary>Formats the body.</summary>
    /// <param name="isWrite">True to include the outcome of the write.</param>
    public static byte[] Format(Problem problem, string? leader, bool isWrite)
    {
        ArrayBufferWriter<byte> buffer = new(initialCapacity: 256);
        using Utf8JsonWriter json = new(buffer, Options);
        string? outcome = null;
        if (isWrite)
        {
            outcome = problem.IsOutcomeUnknown || problem.Type.LeavesOutcomeUnknown ? "unknown" : "not-applied";
        }

        ProblemResponse body = new(
            ProblemType.UrnPrefix + problem.Type.Name,
            problem.Type.Title,
            problem.Type.Status,
            problem.Detail,
            leader,
            outcome,
            problem.Owner
        )
        {
            Revision = problem.AppliedRevision,
        };
        JsonSerializer.Serialize(json, body, ApiJson.Default.ProblemResponse);
        return buffer.WrittenSpan.ToArray();
    }

    /// <summary>True for every HTTP method except GET, HEAD, OPTIONS and TRACE.</summary>
    public static bool IsWrite(string method) =>
        !HttpMethods.IsGet(method)
        && !HttpMethods.IsHead(method)
        && !HttpMethods.IsOptions(method)
        && !HttpMethods.IsTrace(method);
}

using RaftStore.Server.Overload;
using RaftStore.Server.Requests;

namespace RaftStore.Server.Api.Http;

/// <summary>The read from which the history and inspection endpoints respond.</summary>
internal static class InspectionRead
{
    /// <summary>
    /// Opens a reader that enforces the caller's permissions, and reserves memory for the response. If both succeed,
    /// calls <paramref name="respond"/> with the read.
    /// </summary>
    /// <param name="malformed">What is wrong with the query, or null. A malformed query reads nothing.</param>
    /// <param name="ignoresAt">True to read the latest revision, because the handler looks up <c>at</c> itself.</param>
    public static async ValueTask<Problem?> InspectAsync(
        this KvService store,
        HttpContext context,
        ApiRequest request,
        Problem? malformed,
        Func<ReadOutcome, ValueTask<Problem?>> respond,
        bool ignoresAt = false
    )
    {
        if (malformed is not null)
        {
            return malformed;
        }

        ReadConstraints constraints = KeyQuery.ConstraintsOf(request.Target) with
        {
            IsInspection = true,
            Range = KeyQuery.RangeOf(request.Target),
        };
        if (ignoresAt)
        {
            constraints = constraints with { At = null };
        }

        using ReadOutcome read = await store.ScanAsync(request.Call, constraints);

        // SetStaleness also returns the error of a failed read. Each step runs only if those before it had no error.
        return KvReadHandler.SetStaleness(context.Response, read)
            ?? await context.HoldResponseAsync(ResponseMemory.ChunkBytes)
            ?? await respond(read);
    }
}

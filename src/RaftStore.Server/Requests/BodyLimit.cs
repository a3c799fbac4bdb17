namespace RaftStore.Server.Requests;

/// <summary>Checks a body's length against an endpoint's limit.</summary>
/// <param name="bytes">The body's actual or declared length.</param>
/// <returns>Null if the length is allowed; otherwise the error to respond with.</returns>
internal delegate ValueTask<Problem?> BodyLimit(long bytes);

/// <summary>Limits for JSON bodies.</summary>
internal static class BodyLimits
{
    /// <summary>The limit for a JSON document with a few settings or addresses.</summary>
    public static readonly BodyLimit SmallJson = Json(16 << 10);

    /// <summary>Creates a limit for JSON documents with the given maximum length.</summary>
    public static BodyLimit Json(int maxBytes) =>
        bytes =>
            ValueTask.FromResult(
                bytes <= maxBytes
                    ? null
                    : new Problem(ProblemType.InvalidRequest, $"The body is longer than {maxBytes} bytes.")
            );
}

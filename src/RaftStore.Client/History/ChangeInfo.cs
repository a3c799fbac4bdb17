namespace RaftStore.Client;

/// <summary>When a change was made, and by whom.</summary>
/// <param name="Time">
/// The time on the leader's clock, to the millisecond. It is information only: order changes by their revisions.
/// </param>
/// <param name="Author">
/// The name of the user or token; otherwise the kind in words, such as <c>lease expiry</c>.
/// </param>
/// <param name="AuthorKind">
/// One of <c>user</c>, <c>token</c>, <c>anonymous</c>, <c>lease-expiry</c>, <c>cluster</c> or <c>unknown</c>.
/// </param>
/// <param name="IsTimeInDoubt">True if that clock disagrees with a later leader's by more than a second.</param>
public sealed record ChangeInfo(DateTimeOffset Time, string Author, string AuthorKind, bool IsTimeInDoubt = false)
{
    /// <summary>The author's message; null for none. Show it as plain text.</summary>
    public string? Message { get; init; }

    /// <summary>The revision that this change undid, wholly or in part; 0 for none.</summary>
    public long Undid { get; init; }

    /// <summary>The revision to which this change reverted its keys; 0 for none.</summary>
    public long RevertedTo { get; init; }

    /// <summary>Reads the headers of a get; null if the time is unknown.</summary>
    internal static ChangeInfo? Of(ApiResponse response) =>
        DateTimeOffset.TryParse(
            response.Header("RaftStore-Time"),
            CultureInfo.InvariantCulture,
            out DateTimeOffset time
        ) && response.Header("RaftStore-Author")?.Split(':', 2) is [var kind, .. var name]
            ? new(
                time,
                name is [var escaped] ? Uri.UnescapeDataString(escaped) : kind.Replace('-', ' '),
                kind,
                response.Header("RaftStore-Time-In-Doubt") is not null
            )
            {
                Message = response.Header("RaftStore-Message") is { } message ? Uri.UnescapeDataString(message) : null,
                Undid = response.Number("RaftStore-Undid") ?? 0,
                RevertedTo = response.Number("RaftStore-Reverted-To") ?? 0,
            }
            : null;
}

using System.Text;

namespace RaftStore.Client;

/// <summary>
/// A request failed. <see cref="Outcome"/> says whether a write may have happened. The message is one line that a user can read.
/// </summary>
public sealed class RaftStoreException : Exception
{
    /// <summary>The <see cref="Type"/> if the endpoints belong to several clusters, or to the wrong cluster.</summary>
    public const string WrongCluster = ErrorTypes.WrongCluster;

    /// <summary>The <see cref="Type"/> if the requested revision has been compacted.</summary>
    public const string Compacted = ErrorTypes.Compacted;

    /// <summary>Creates an exception for a failed request.</summary>
    /// <param name="outcome">Whether the request may have changed the store.</param>
    /// <param name="message">What went wrong, in one line.</param>
    /// <param name="innerException">The error of the connection, if any.</param>
    public RaftStoreException(Outcome outcome, string message, Exception? innerException = null)
        : base(message, innerException)
    {
        Outcome = outcome;
    }

    /// <summary>Whether the request may have changed the store.</summary>
    public Outcome Outcome { get; }

    /// <summary>The HTTP status of the last response; null when no node responded.</summary>
    public int? Status { get; init; }

    /// <summary>Whether the caller is not logged in (401) or lacks a permission (403).</summary>
    public bool IsDenied => Status is 401 or 403;

    /// <summary>The stable problem type, such as <c>urn:raftstore:error:no-leader</c>; null if there is none.</summary>
    public string? Type { get; init; }

    /// <summary>The server's explanation, or this client's own explanation if no node responded.</summary>
    public string? Detail { get; init; }

    /// <summary>The leader's name in the last response; null if unknown.</summary>
    public string? Leader { get; init; }

    /// <summary>The endpoint of the last response or connection failure.</summary>
    public Uri? Endpoint { get; init; }

    /// <summary>How many times the request was tried, failed connections included.</summary>
    public int Attempts { get; init; }

    internal static string Describe(int status, string? title, string? detail, Uri endpoint)
    {
        var text = new StringBuilder();
        text.Append(endpoint.Authority).Append(" returned ").Append(status);
        if (!string.IsNullOrEmpty(title))
        {
            text.Append(" (").Append(title).Append(')');
        }

        if (!string.IsNullOrEmpty(detail))
        {
            text.Append(": ").Append(detail);
        }

        return text.ToString();
    }
}

/// <summary>What a failed request did to the store.</summary>
public enum Outcome
{
    /// <summary>Nothing was changed; it is safe to retry. A failed read always has this outcome.</summary>
    NotApplied,

    /// <summary>The write may have been applied, or may be applied later. Read the key before you write again.</summary>
    Unknown,
}

using System.Text.Json;
using RaftStore.Services.Errors;

namespace RaftStore.Server.Api.Http;

/// <summary>Parses JSON documents from request bodies.</summary>
internal static class JsonBody
{
    /// <summary>Reads the members of a JSON object.</summary>
    /// <param name="body">The bytes.</param>
    /// <param name="maxDepth">How deeply it may be nested.</param>
    /// <param name="take">Receives each member. Returns what is wrong with it, or null.</param>
    /// <param name="twice">The error type for a name that appears twice; null for an invalid request.</param>
    /// <returns>The first error, or null.</returns>
    public static Problem? ReadObject(ReadOnlyMemory<byte> body, int maxDepth, Func<JsonProperty, Problem?> take, ProblemType? twice = null)
    {
        try
        {
            using JsonDocument document = JsonDocument.Parse(body, new JsonDocumentOptions { MaxDepth = maxDepth });
            if (document.RootElement.ValueKind != JsonValueKind.Object)
            {
                return new Problem(ProblemType.InvalidRequest, "The body must be a JSON object.");
            }

            HashSet<string> names = new(StringComparer.Ordinal);
            foreach (JsonProperty property in document.RootElement.EnumerateObject())
            {
                if (!names.Add(property.Name))
                {
                    return new Problem(twice ?? ProblemType.InvalidRequest, $"'{property.Name}' appears twice.");
                }

                if (take(property) is { } refused)
                {
                    return refused;
                }
            }

            return null;
        }
        catch (JsonException exception)
        {
            return new Problem(ProblemType.InvalidRequest, $"The body is not a JSON object: {exception.Message}");
        }
        catch (InvalidOperationException)
        {
            // The parser finds invalid text in a well-formed document only when it reads that text.
            return new Problem(ProblemType.InvalidRequest,
                "The body is not a JSON object: a name or a string in it is not valid UTF-8, or has half of a surrogate pair.");
        }
    }
}

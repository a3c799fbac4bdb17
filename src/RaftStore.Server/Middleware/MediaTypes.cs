using Microsoft.Extensions.Primitives;

namespace RaftStore.Server.Middleware;

/// <summary>Media types that the API distinguishes.</summary>
internal static class MediaTypes
{
    /// <summary>The media type of a single JSON document, such as an item or a page of a list.</summary>
    public const string Json = "application/json";

    /// <summary>A stream of items, one per line.</summary>
    public const string Ndjson = "application/x-ndjson";

    /// <summary>Sets the headers for a streaming response. Without these headers, nginx buffers the response.</summary>
    public static void BeginStream(this HttpResponse response, string mediaType)
    {
        response.ContentType = mediaType;
        response.Headers["X-Accel-Buffering"] = "no";
    }

    /// <summary>True if a <c>Content-Type</c> is JSON, with any parameters.</summary>
    public static bool IsJson(string? contentType)
    {
        ReadOnlySpan<char> type = contentType;
        int semicolon = type.IndexOf(';');
        return (semicolon < 0 ? type : type[..semicolon]).Trim().Equals(Json, StringComparison.OrdinalIgnoreCase);
    }

    /// <summary>True if an <c>Accept</c> header names exactly this type (no wildcard), with a weight above zero.</summary>
    public static bool Accepts(StringValues accept, string mediaType)
    {
        foreach (string? header in accept)
        {
            foreach (Range range in header.AsSpan().Split(','))
            {
                ReadOnlySpan<char> entry = header.AsSpan()[range];
                int semicolon = entry.IndexOf(';');
                ReadOnlySpan<char> type = (semicolon < 0 ? entry : entry[..semicolon]).Trim();
                if (type.Equals(mediaType, StringComparison.OrdinalIgnoreCase) && (semicolon < 0 || !IsZeroWeight(entry[(semicolon + 1)..])))
                {
                    return true;
                }
            }
        }

        return false;
    }

    private static bool IsZeroWeight(ReadOnlySpan<char> parameters)
    {
        foreach (Range range in parameters.Split(';'))
        {
            ReadOnlySpan<char> parameter = parameters[range].Trim();
            if (parameter.StartsWith("q=", StringComparison.OrdinalIgnoreCase) && !parameter[2..].Trim("0.").IsEmpty)
            {
                return false;
            }

            if (parameter.StartsWith("q=", StringComparison.OrdinalIgnoreCase))
            {
                return true;
            }
        }

        return false;
    }
}

using Microsoft.Extensions.Primitives;
using Microsoft.Net.Http.Headers;

namespace RaftStore.Server.Requests;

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
    public static bool IsJson(string? contentType) =>
        MediaTypeHeaderValue.TryParse(contentType, out MediaTypeHeaderValue? type)
        && type.MediaType.Equals(Json, StringComparison.OrdinalIgnoreCase);

    /// <summary>
    /// True if an <c>Accept</c> header names exactly this type (no wildcard), with a weight above zero.
    /// </summary>
    public static bool Accepts(StringValues accept, string mediaType) =>
        MediaTypeHeaderValue.TryParseList(accept, out IList<MediaTypeHeaderValue>? types)
        && types.Any(type => type.MediaType.Equals(mediaType, StringComparison.OrdinalIgnoreCase) && type.Quality != 0);
}

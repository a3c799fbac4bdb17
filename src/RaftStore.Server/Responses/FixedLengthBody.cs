using RaftStore.Server.Requests;

namespace RaftStore.Server.Responses;

/// <summary>
/// Writes a body whose length is known in advance. The response to a HEAD request has only the body's type and length.
/// </summary>
internal static class FixedLengthBody
{
    /// <summary>Writes these bytes.</summary>
    public static void Write(HttpResponse response, string mediaType, ReadOnlySpan<byte> body)
    {
        response.ContentType = mediaType;
        response.ContentLength = body.Length;
        if (!HttpMethods.IsHead(response.HttpContext.Request.Method))
        {
            response.BodyWriter.Write(body);
        }
    }

    /// <summary>Writes a JSON object.</summary>
    /// <param name="response">The response to write to.</param>
    /// <param name="writeProperties">Writes the object's properties.</param>
    public static void WriteJson(HttpResponse response, Action<Utf8JsonWriter> writeProperties)
    {
        ArrayBufferWriter<byte> body = new(1024);
        using Utf8JsonWriter json = new(body);
        json.WriteStartObject();
        writeProperties(json);
        json.WriteEndObject();
        json.Flush();
        Write(response, MediaTypes.Json, body.WrittenSpan);
    }
}

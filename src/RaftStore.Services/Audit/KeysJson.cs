using System.Buffers.Text;
using System.Text.Json;
using System.Text.Unicode;
using RaftStore.Kv;

namespace RaftStore.Services.Audit;

/// <summary>Writes keys as fields: <c>key</c>, <c>prefix</c>, or <c>start</c> and <c>end</c>. If one is not text, its field ends in 64 and has
/// base64url.</summary>
internal static class KeysJson
{
    /// <summary>The suffix of the name of a field whose value is base64url.</summary>
    public const string BytesSuffix = "64";

    /// <summary>Writes the fields.</summary>
    public static void Write(Utf8JsonWriter json, KeyRange keys)
    {
        if (keys.IsSameAs(KeyRange.Only(keys.Start)))
        {
            Write(json, "key", keys.Start);
        }
        else if (keys.IsSameAs(KeyRange.Prefix(keys.Start)))
        {
            Write(json, "prefix", keys.Start);
        }
        else
        {
            Write(json, "start", keys.Start);
            if (keys.End is { } end)
            {
                Write(json, "end", end);
            }
        }
    }

    private static void Write(Utf8JsonWriter json, string name, ReadOnlyMemory<byte> bytes)
    {
        if (Utf8.IsValid(bytes.Span))
        {
            json.WriteString(name, bytes.Span);
        }
        else
        {
            json.WriteString(name + BytesSuffix, Base64Url.EncodeToString(bytes.Span));
        }
    }
}

using System.Buffers.Text;
using System.Text.Json;
using System.Text.Unicode;
using RaftStore.Kv;

namespace RaftStore.Services.Audit;

/// <summary>
/// Writes a key range as <c>key</c>, <c>prefix</c>, or <c>start</c> and <c>end</c>. A binary key is written in
/// base64url, and its field name gets the suffix <c>64</c>.
/// </summary>
internal static class KeyRangeJsonWriter
{
    /// <summary>The suffix that marks a field as base64url-encoded.</summary>
    public const string BytesSuffix = "64";

    public static void Write(Utf8JsonWriter json, KvRange keys)
    {
        if (keys.IsSameAs(KvRange.Only(keys.Start)))
        {
            Write(json, "key", keys.Start);
        }
        else if (keys.IsSameAs(KvRange.Prefix(keys.Start)))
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

using System.Runtime.CompilerServices;
using System.Text.Unicode;
using RaftStore.Kv;

namespace RaftStore.Server.Api.Http;

/// <summary>Writes items as JSON.</summary>
internal static class KvItemJsonWriter
{
    /// <summary>Values up to this size are written in one piece, and longer values in several pieces.</summary>
    private const int ShortValueBytes = 32 << 10;

    /// <summary>Writes one item.</summary>
    /// <param name="utf8">True to write key and value as plain strings if both are valid UTF-8.</param>
    /// <returns>False if the client has disconnected.</returns>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public static async ValueTask<bool> WriteItemAsync(
        this PipeWriter writer,
        StoredItem item,
        bool keysOnly,
        bool utf8
    )
    {
        bool plain = utf8 && Utf8.IsValid(item.Key.Span) && (keysOnly || Utf8.IsValid(item.Value.Span));
        writer.Write("{\"key\":"u8);
        writer.WriteShortString(item.Key.Span, plain);
        if (!keysOnly)
        {
            writer.Write(",\"value\":"u8);
            if (item.Value.Length <= ShortValueBytes)
            {
                writer.WriteShortString(item.Value.Span, plain);
            }
            else if (!await writer.WriteLongStringAsync(item.Value, plain))
            {
                return false;
            }
        }

        WriteTail(writer, item, utf8, plain);
        return true;
    }

    /// <summary>Writes one item in base64, in one piece.</summary>
    public static void WriteShortItem(this IBufferWriter<byte> writer, in StoredItem item)
    {
        writer.Write("{\"key\":"u8);
        writer.WriteShortString(item.Key.Span, utf8: false);
        writer.Write(",\"value\":"u8);
        writer.WriteShortString(item.Value.Span, utf8: false);
        WriteTail(writer, item, utf8: false, plain: false);
    }

    private static void WriteTail(IBufferWriter<byte> writer, in StoredItem item, bool utf8, bool plain)
    {
        writer.WriteNumber(",\"createRevision\":"u8, item.CreateRevision);
        writer.WriteNumber(",\"modRevision\":"u8, item.ModRevision);
        writer.WriteNumber(",\"version\":"u8, item.Version);
        if (item.Lease != 0)
        {
            writer.WriteNumber(",\"lease\":\""u8, item.Lease);
            writer.Write("\""u8);
        }

        if (utf8)
        {
            writer.Write(plain ? ",\"encoding\":\"utf8\""u8 : ",\"encoding\":\"base64\""u8);
        }

        writer.Write("}"u8);
    }
}

using System.Text.Unicode;
using RaftStore.Kv;

namespace RaftStore.Server.Api.Http;

/// <summary>Writes items as JSON.</summary>
internal static class KvItemJsonWriter
{
    /// <summary>Values up to this size are written in one piece, and longer values in several pieces.</summary>
    private const int ShortValueBytes = 32 << 10;

    /// <summary>An item up to this size fits into one of Kestrel's buffers.</summary>
    private const int ShortItemBytes = 2 << 10;

    /// <summary>Each call to Kestrel's writer takes a lock, so a short item is put together here.</summary>
    [ThreadStatic]
    private static ArrayBufferWriter<byte>? _scratch;

    /// <summary>Writes one item.</summary>
    /// <param name="utf8">True to write key and value as plain strings if both are valid UTF-8.</param>
    /// <returns>False if the client has disconnected.</returns>
    public static ValueTask<bool> WriteItemAsync(this PipeWriter writer, StoredItem item, bool keysOnly, bool utf8)
    {
        bool plain = utf8 && Utf8.IsValid(item.Key.Span) && (keysOnly || Utf8.IsValid(item.Value.Span));
        if (!keysOnly && item.Value.Length > ShortValueBytes)
        {
            return WriteLongItemAsync(writer, item, utf8, plain);
        }

        if (item.Key.Length + (keysOnly ? 0 : item.Value.Length) > ShortItemBytes)
        {
            WriteWhole(writer, item, keysOnly, utf8, plain);
        }
        else
        {
            _scratch ??= new();
            _scratch.ResetWrittenCount();
            WriteWhole(_scratch, item, keysOnly, utf8, plain);
            writer.Write(_scratch.WrittenSpan);
        }

        return new(true);
    }

    /// <summary>Writes one item in base64, in one piece.</summary>
    public static void WriteShortItem(this IBufferWriter<byte> writer, in StoredItem item) =>
        WriteWhole(writer, item, keysOnly: false, utf8: false, plain: false);

    private static void WriteWhole(IBufferWriter<byte> writer, in StoredItem item, bool keysOnly, bool utf8, bool plain)
    {
        writer.Write("{\"key\":"u8);
        writer.WriteShortString(item.Key.Span, plain);
        if (!keysOnly)
        {
            writer.Write(",\"value\":"u8);
            writer.WriteShortString(item.Value.Span, plain);
        }

        WriteTail(writer, item, utf8, plain);
    }

    private static async ValueTask<bool> WriteLongItemAsync(PipeWriter writer, StoredItem item, bool utf8, bool plain)
    {
        writer.Write("{\"key\":"u8);
        writer.WriteShortString(item.Key.Span, plain);
        writer.Write(",\"value\":"u8);
        if (!await writer.WriteLongStringAsync(item.Value, plain))
        {
            return false;
        }

        WriteTail(writer, item, utf8, plain);
        return true;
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

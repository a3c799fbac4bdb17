using System.Buffers;
using System.Text.Json;
using RaftStore.Storage.Files;

namespace RaftStore.Storage;

/// <summary>Why a node was quarantined, according to its marker.</summary>
/// <param name="Index">The applied index at which the hashes were compared; 0 if the marker is unreadable.</param>
/// <param name="OwnHash">The hash of the node's own state.</param>
/// <param name="OtherHash">The hash of the other members' state.</param>
/// <param name="HasMajority">True if a majority of the members had the same hash, which differed from this node's.</param>
public sealed record QuarantineInfo(long Index, string OwnHash, string OtherHash, bool HasMajority);

/// <summary>The file that marks this node's state as corrupt. Only the file's existence matters. The content is informational, so even a damaged file counts as
/// a marker. Not thread-safe.</summary>
public sealed class QuarantineMarker
{
    /// <summary>The file's name in the data directory.</summary>
    public const string Name = "quarantine.json";

    /// <summary>The maximum length of the marker file. A normal marker takes about 200 bytes.</summary>
    private const int MaxLengthBytes = 4096;

    private static readonly JsonWriterOptions Layout = new() { Indented = true, NewLine = "\n" };

    private readonly IFileSystem _files;
    private readonly string _directory;
    private readonly bool _keepsHashes;

    /// <param name="keepsHashes">False in an encrypted directory, where a state hash could confirm a guessed value.</param>
    internal QuarantineMarker(IFileSystem files, string directory, bool keepsHashes)
    {
        _keepsHashes = keepsHashes;
        _files = files;
        _directory = directory;
    }

    private string Path => DurableFiles.Combine(_directory, Name);

    /// <summary>Reads the marker; null if there is none.</summary>
    public QuarantineInfo? Read()
    {
        if (!_files.FileExists(Path))
        {
            return null;
        }

        try
        {
            using JsonDocument document = JsonDocument.Parse(DurableFiles.ReadAll(_files, Path, MaxLengthBytes));
            JsonElement root = document.RootElement;
            return new QuarantineInfo(
                Math.Max(0, root.GetProperty("index").GetInt64()),
                root.GetProperty("ownHash").GetString() ?? "",
                root.GetProperty("otherHash").GetString() ?? "",
                root.GetProperty("hasMajority").GetBoolean());
        }
        catch (Exception failure) when (failure is DataDirectoryException or JsonException or InvalidOperationException or KeyNotFoundException
            or FormatException)
        {
            return new QuarantineInfo(0, "", "", HasMajority: true);
        }
    }

    /// <summary>Writes the marker durably, replacing any earlier one.</summary>
    /// <exception cref="StorageIoException">The marker may not have reached the disk.</exception>
    public void Write(QuarantineInfo info)
    {
        ArrayBufferWriter<byte> text = new();
        using (Utf8JsonWriter json = new(text, Layout))
        {
            json.WriteStartObject();
            json.WriteNumber("index", info.Index);
            json.WriteString("ownHash", _keepsHashes ? info.OwnHash : "");
            json.WriteString("otherHash", _keepsHashes ? info.OtherHash : "");
            json.WriteBoolean("hasMajority", info.HasMajority);
            json.WriteEndObject();
        }

        DurableFiles.Replace(_files, _directory, Name, text.WrittenSpan);
    }
}

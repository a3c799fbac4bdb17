using System.Text.Json;
using System.Text.Json.Serialization;
using RaftStore.Storage.Files;

namespace RaftStore.Storage;

/// <summary>Why a node's state is known to differ from the other members' states.</summary>
/// <param name="Index">The applied index at which the hashes were compared; 0 if the marker is unreadable.</param>
/// <param name="OwnHash">The hash of this node's state.</param>
/// <param name="OtherHash">The majority's hash, or one other member's hash if no majority agreed.</param>
/// <param name="HasMajority">False if no majority agreed on a hash, so that the correct state is unknown.</param>
public sealed record QuarantineInfo(long Index, string OwnHash, string OtherHash, bool HasMajority);

/// <summary>
/// The file that marks this node's state as corrupt. Only the file's existence matters. The content is informational,
/// so even a damaged file counts as a marker. Not thread-safe.
/// </summary>
/// <param name="keepsHashes">False in an encrypted directory, where a state hash could confirm a guessed value.</param>
public sealed class QuarantineMarker(IFileSystem files, string directory, bool keepsHashes)
{
    /// <summary>The file's name in the data directory.</summary>
    public const string Name = "quarantine.json";

    /// <summary>The maximum length of the marker file. A normal marker takes about 200 bytes.</summary>
    private const int MaxLengthBytes = 4096;

    private static readonly QuarantineInfo Unreadable = new(0, "", "", HasMajority: true);

    private string Path => DurableFiles.Combine(directory, Name);

    /// <summary>Reads the marker; null if there is none.</summary>
    public QuarantineInfo? Read()
    {
        if (!files.FileExists(Path))
        {
            return null;
        }

        try
        {
            QuarantineInfo info = JsonSerializer.Deserialize(
                DurableFiles.ReadAll(files, Path, MaxLengthBytes),
                QuarantineJson.Default.QuarantineInfo
            ) ?? Unreadable;
            return info with { Index = Math.Max(0, info.Index) };
        }
        catch (Exception failure) when (failure is DataDirectoryException or JsonException)
        {
            return Unreadable;
        }
    }

    /// <summary>Writes the marker durably, replacing any earlier one.</summary>
    /// <exception cref="StorageIoException">The marker may not have reached the disk.</exception>
    public void Write(QuarantineInfo info)
    {
        QuarantineInfo kept = keepsHashes ? info : info with { OwnHash = "", OtherHash = "" };
        DurableFiles.Replace(
            files,
            directory,
            Name,
            JsonSerializer.SerializeToUtf8Bytes(kept, QuarantineJson.Default.QuarantineInfo)
        );
    }
}

[JsonSourceGenerationOptions(
    JsonSerializerDefaults.Strict,
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    WriteIndented = true,
    NewLine = "\n"
)]
[JsonSerializable(typeof(QuarantineInfo))]
internal sealed partial class QuarantineJson : JsonSerializerContext;

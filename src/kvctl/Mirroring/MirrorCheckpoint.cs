using System.Text.Json.Serialization;
using RaftStore.Kvctl.Migration;

namespace RaftStore.Kvctl.Mirroring;

/// <summary>The state of a prefix in the destination.</summary>
internal enum MirrorState
{
    /// <summary>After a reset, the next mirror may use any source cluster, and may overwrite all keys under the prefix.</summary>
    Reset,

    /// <summary>The copy is in progress: only the keys before <see cref="MirrorCheckpoint.Cursor"/> match the source.</summary>
    Copying,

    /// <summary>The copy is complete: the destination's keys equal the source's keys as of <see cref="MirrorCheckpoint.Revision"/>.</summary>
    Following,

    /// <summary>The destination is being promoted: mirrors can no longer write, but the promotion has not finished.</summary>
    Promoting,

    /// <summary>Mirroring has ended, and clients may write to the prefix.</summary>
    Promoted,
}

/// <summary>A mirror's progress. The checkpoint is stored as JSON in the destination, and updated in each of the mirror's transactions.</summary>
/// <remarks>Times are Unix milliseconds on the mirror's machine. The timestamps are used only to measure the lag.</remarks>
internal sealed record MirrorCheckpoint
{
    /// <summary>A checkpoint is stored in a key of the destination, so any version of kvctl may find it. Other formats are refused.</summary>
    public const int CurrentFormat = 2;

    /// <summary>The checkpoint of a prefix that was never mirrored.</summary>
    public static MirrorCheckpoint None { get; } = new() { Format = CurrentFormat, Ttls = [] };

    public required int Format { get; init; }

    public MirrorState State { get; init; }

    /// <summary>The random id of the one mirror process that may write; null for none.</summary>
    public string? Owner { get; init; }

    /// <summary>The source's cluster id, in hexadecimal.</summary>
    public string? Source { get; init; }

    /// <summary>The id of the cluster that the last mirror wrote to, in hexadecimal. It differs in a cluster that was restored from a backup.</summary>
    public string? Destination { get; init; }

    /// <summary>The source revision up to which changes have been mirrored.</summary>
    public long Revision { get; init; }

    /// <summary>While the prefix is being copied, the first key that has not been copied yet.</summary>
    public byte[]? Cursor { get; init; }

    /// <summary>The number of source keys that the initial copy has yet to copy.</summary>
    public long? KeysLeft { get; init; }

    /// <summary>The destination revision up to which the prefix has been checked for writes that no mirror made.</summary>
    public long AuditedRevision { get; init; }

    /// <summary>Describes a foreign write, meaning a write to the destination's prefix that no mirror made; null if none was found.</summary>
    public string? ForeignWrite { get; init; }

    /// <summary>The destination has every write that the source acknowledged before this time. During the initial copy, the sync time is the time at which the
    /// copy started.</summary>
    public long SyncedAtMs { get; init; }

    /// <summary>The source's revision at the time of the last probe (<see cref="ProbedAtMs"/>).</summary>
    public long SourceRevision { get; init; }

    public long ProbedAtMs { get; init; }

    /// <summary>What protects the source. A promotion can thus warn about a less protected copy even after the source is lost.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public Protections SourceProtections { get; init; }

    /// <summary>The TTLs that have a shared placeholder lease, in seconds; see <see cref="PlaceholderFormat"/>.</summary>
    public required long[] Ttls { get; init; }

    /// <summary>The destination's revision at which this checkpoint was written; 0 for <see cref="None"/>.</summary>
    [JsonIgnore]
    public long ModRevision { get; set; }

    [JsonIgnore]
    public bool IsPromoted => State is MirrorState.Promoting or MirrorState.Promoted;

    /// <summary>Decodes a checkpoint; null if it is malformed, or has another format.</summary>
    public static MirrorCheckpoint? Parse(ReadOnlySpan<byte> json)
    {
        try
        {
            return JsonSerializer.Deserialize(json, MirrorCheckpointJson.Default.MirrorCheckpoint) is { Format: CurrentFormat, Ttls: not null } read
                ? read : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    public byte[] Encode() => JsonSerializer.SerializeToUtf8Bytes(this, MirrorCheckpointJson.Default.MirrorCheckpoint);
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull, UseStringEnumConverter = true)]
[JsonSerializable(typeof(MirrorCheckpoint))]
internal sealed partial class MirrorCheckpointJson : JsonSerializerContext;

/// <summary>An error that ends a mirror command and is not retried.</summary>
/// <param name="message">The error message, which says what is wrong and how to fix it.</param>
internal sealed class MirrorException(string message, int exitCode = Terminal.ExitCode.ConditionFailed) : Exception(message)
{
    public int ExitCode { get; } = exitCode;
}

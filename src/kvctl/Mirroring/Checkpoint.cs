using System.Text.Json.Serialization;

namespace RaftStore.Kvctl.Mirroring;

/// <summary>The state of a prefix in the destination.</summary>
internal enum MirrorState
{
    /// <summary>The next mirror may replace all keys, from any source.</summary>
    Reset,

    /// <summary>Only the keys before <see cref="Checkpoint.Cursor"/> equal the source.</summary>
    Copying,

    /// <summary>All keys equal the source at <see cref="Checkpoint.Revision"/>.</summary>
    Following,

    /// <summary>No mirror may write any more, but the promotion has not finished.</summary>
    Promoting,

    /// <summary>The prefix belongs to the destination's clients.</summary>
    Promoted,
}

/// <summary>How far a prefix is mirrored. It is stored as JSON in the destination, and every transaction of the mirror replaces it.</summary>
/// <remarks>Times are Unix milliseconds on the mirror's machine. They only measure the lag.</remarks>
internal sealed record Checkpoint
{
    private const int CurrentFormat = 1;

    /// <summary>The checkpoint of a prefix that was never mirrored.</summary>
    public static Checkpoint None { get; } = new() { Format = CurrentFormat, Ttls = [] };

    public required int Format { get; init; }

    public MirrorState State { get; init; }

    /// <summary>The random id of the one mirror process that may write; null for none.</summary>
    public string? Owner { get; init; }

    /// <summary>The source's cluster id, in hexadecimal.</summary>
    public string? Source { get; init; }

    /// <summary>The source's revision that the keys reflect.</summary>
    public long Revision { get; init; }

    /// <summary>While copying: the first key that is not copied yet.</summary>
    public byte[]? Cursor { get; init; }

    /// <summary>While copying: the number of the source's keys from <see cref="Cursor"/> on.</summary>
    public long? KeysLeft { get; init; }

    /// <summary>The destination's revision up to which only mirrors are known to have changed the keys.</summary>
    public long AuditedRevision { get; init; }

    /// <summary>Describes a write by somebody else; null if none was found.</summary>
    public string? ForeignWrite { get; init; }

    /// <summary>The destination has every write that the source acknowledged before this time. During the first copy, it is the time the copy began.</summary>
    public long SyncedAtMs { get; init; }

    /// <summary>The source's revision at <see cref="ProbedAtMs"/>.</summary>
    public long SourceRevision { get; init; }

    public long ProbedAtMs { get; init; }

    /// <summary>The times to live that have a placeholder lease, in seconds; see <see cref="LeasePlaceholders"/>.</summary>
    public required long[] Ttls { get; init; }

    /// <summary>The destination's revision at which this checkpoint was written; 0 for <see cref="None"/>.</summary>
    [JsonIgnore]
    public long ModRevision { get; set; }

    [JsonIgnore]
    public bool IsPromoted => State is MirrorState.Promoting or MirrorState.Promoted;

    /// <summary>Decodes a checkpoint; null if it is malformed, or has another format.</summary>
    public static Checkpoint? Parse(ReadOnlySpan<byte> json)
    {
        try
        {
            return JsonSerializer.Deserialize(json, CheckpointJson.Default.Checkpoint) is { Format: CurrentFormat, Ttls: not null } read ? read : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    public byte[] Encode() => JsonSerializer.SerializeToUtf8Bytes(this, CheckpointJson.Default.Checkpoint);
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull, UseStringEnumConverter = true)]
[JsonSerializable(typeof(Checkpoint))]
internal sealed partial class CheckpointJson : JsonSerializerContext;

/// <summary>The command cannot continue without the operator.</summary>
/// <param name="message">Says what is wrong, and what to do.</param>
internal sealed class MirrorException(string message, int exitCode = Terminal.ExitCode.ConditionFailed) : Exception(message)
{
    public int ExitCode { get; } = exitCode;
}

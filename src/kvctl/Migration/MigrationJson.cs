using System.Text.Json.Serialization;
using RaftStore.Kvctl.Keys;

namespace RaftStore.Kvctl.Migration;

/// <param name="Unchanged">Null if the file was not compared with the store.</param>
/// <param name="Revision">
/// The revision that a dry run saw, or else the last one that was written; null for none.
/// </param>
internal sealed record ImportOutput(long Imported, long Deleted, long? Unchanged, bool Atomic, long? Revision)
{
    /// <summary>Only for a dry run.</summary>
    public IEnumerable<ImportChangeOutput>? Changes { get; init; }
}

/// <summary>A side is null if the key does not exist there, as in <c>kvctl diff</c>.</summary>
internal sealed record ImportChangeOutput(PairOutput? Before, PairOutput? After);

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull
)]
[JsonSerializable(typeof(ImportOutput))]
[JsonSerializable(typeof(NdjsonFormat.Line))]
internal sealed partial class MigrationJson : JsonSerializerContext;

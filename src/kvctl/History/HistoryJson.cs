using System.Text.Json.Serialization;
using RaftStore.Client;
using RaftStore.Kvctl.Keys;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.History;

/// <param name="Changes">The first of the changes that <paramref name="Puts"/> and <paramref name="Deletes"/>
/// count.</param>
internal sealed record RevisionOutput(long Revision, long Puts, long Deletes, IEnumerable<ChangeOutput> Changes)
    : AuthoredOutput
{
    /// <summary>With <c>--patch</c>: the keys whose values the revision changed.</summary>
    public List<DifferenceOutput>? Patch { get; init; }

    public static RevisionOutput Of(RevisionSummary revision) =>
        Of(
            new RevisionOutput(
                revision.Revision,
                revision.Puts,
                revision.Deletes,
                revision.Changes.Select(ChangeOutput.Of)
            ),
            revision.Info
        );
}

internal sealed record ChangeOutput(string Type, string Key, string Encoding, long Version)
{
    public static ChangeOutput Of(ChangeSummary change)
    {
        (string key, _, string encoding) = PairOutput.OfKey(change.Key);
        return new(ChangeFormat.Name(change.Kind), key, encoding, change.Version);
    }
}

internal sealed record DifferenceOutput(ItemOutput? Before, ItemOutput? After)
{
    public static DifferenceOutput Of(EntryDifference difference, bool withValues) =>
        new(
            difference.Before is { } before ? ItemOutput.Of(before, withValues) : null,
            difference.After is { } after ? ItemOutput.Of(after, withValues) : null
        );
}

internal sealed record DiffSummaryOutput(long From, long To, long Created, long Changed, long Deleted);

/// <param name="Applied">False for a dry run, and if there was nothing to revert.</param>
/// <param name="LeasedKeys">The first of the keys that <paramref name="Leased"/> counts.</param>
internal sealed record RevertOutput(
    bool Applied,
    long Revision,
    long To,
    long Puts,
    long Deletes,
    long Leased,
    IEnumerable<PairOutput> LeasedKeys
)
{
    public static RevertOutput Of(RevertResult result) =>
        new(
            result.Applied,
            result.Revision,
            result.To,
            result.Puts,
            result.Deletes,
            result.Leased,
            result.LeasedKeys.Select(PairOutput.OfKey)
        );
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull
)]
[JsonSerializable(typeof(RevisionOutput))]
[JsonSerializable(typeof(DifferenceOutput))]
[JsonSerializable(typeof(DiffSummaryOutput))]
[JsonSerializable(typeof(RevertOutput))]
internal sealed partial class HistoryJson : JsonSerializerContext;

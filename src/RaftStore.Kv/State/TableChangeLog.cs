using RaftStore.Kv.Tables;

namespace RaftStore.Kv.State;

/// <summary>An entry that changed the users, the settings, the rules version, quotas, retentions or erasures.</summary>
/// <param name="Index">The entry's index.</param>
/// <param name="Revision">The store's revision at that entry. Such an entry creates no revision.</param>
/// <param name="TimeMs">The leader's time of day, in milliseconds since 1970; 0 if unknown.</param>
internal readonly record struct TableChange(long Index, long Revision, long TimeMs, long ClusterTimeMs);

/// <summary>
/// Remembers when the tables that backups archive were changed, so that a restore can order those changes among the
/// revisions. Not replicated. Apply thread only.
/// </summary>
internal sealed class TableChangeLog(KvState state)
{
    /// <summary>Each change copies the array, which then has 32 KiB.</summary>
    internal const int MaxChanges = 1024;

    private (AuthView, KvLimits, RulesVersion, long) _tables = TablesOf(state);
    private ClockHistory _clocks = state.Clock.History;

    /// <inheritdoc cref="Reads.KvView.TablesIndex"/>
    internal long LastIndex { get; private set; } = state.AppliedIndex;

    /// <summary>
    /// The recent changes, oldest first. The first element stands for all changes up to its index, which are not known
    /// one by one.
    /// </summary>
    internal TableChange[] Changes { get; private set; } = [PositionOf(state)];

    /// <summary>
    /// Leaves out the changes from before a revision. The first element is then zero, because no other change is left
    /// out.
    /// </summary>
    internal static TableChange[] Since(TableChange[] changes, long revision) =>
        changes[0].Revision >= revision ? changes : [default, .. changes.Where(change => change.Revision >= revision)];

    /// <summary>Call this method after each entry.</summary>
    internal void Update()
    {
        (AuthView auth, KvLimits limits, RulesVersion rules, long prefixes) = _tables;
        if (
            auth.Hash != state.Auth.Current.Hash
            || !limits.Equals(state.Limits)
            || rules != state.Rules
            || prefixes != state.Quotas.LimitChanges + state.Retained.Changes
        )
        {
            _tables = TablesOf(state);
            Changes = [.. Changes.AsSpan(Changes.Length == MaxChanges ? 1 : 0), PositionOf(state)];
            LastIndex = state.AppliedIndex;
        }

        if (_clocks != state.Clock.History)
        {
            _clocks = state.Clock.History;
            LastIndex = state.AppliedIndex;
        }
    }

    private static (AuthView, KvLimits, RulesVersion, long) TablesOf(KvState state) =>
        (state.Auth.Current, state.Limits, state.Rules, state.Quotas.LimitChanges + state.Retained.Changes);

    private static TableChange PositionOf(KvState state) =>
        new(state.AppliedIndex, state.Revision, state.Clock.TimeAt(state.ClusterTimeMs), state.ClusterTimeMs);
}

namespace RaftStore.Kv.Commands;

/// <summary>
/// The keys that a transaction may change. In the HTTP API, a transaction must not put a key twice, or both put and
/// delete it. Deletes may overlap each other. The two branches may change the same key, because only one is executed.
/// </summary>
internal sealed class ChangedKeys
{
    /// <summary>How much of a key an error message quotes.</summary>
    private const int MaxQuotedBytes = 100;

    private readonly SortedSet<ReadOnlyMemory<byte>> _puts = new(KeyOrder.Instance);
    private readonly List<KvRange> _deletes = [];

    /// <summary>The first key that was found to change twice.</summary>
    private byte[]? _conflict;

    /// <summary>Returns the error, or null. Each level of nesting takes O(n log n) time for n operations.</summary>
    internal static string? Check(TransactionPlan plan) =>
        Of(plan)._conflict is { } key
            ? $"a transaction changes the key '{Encoding.UTF8.GetString(key, 0, Math.Min(key.Length, MaxQuotedBytes))}' twice"
            : null;

    private static ChangedKeys Of(TransactionPlan plan)
    {
        ChangedKeys either = Of(plan.Success);
        ChangedKeys failure = Of(plan.Failure);
        either._puts.UnionWith(failure._puts);
        either._deletes.AddRange(failure._deletes);
        either._conflict ??= failure._conflict;
        return either;
    }

    private static ChangedKeys Of(PlannedOperation[] branch)
    {
        ChangedKeys keys = new();
        List<ChangedKeys> transactions = [];
        foreach ((ReadOnlyMemory<byte> command, TransactionPlan? nested) in branch)
        {
            if (nested is not null)
            {
                transactions.Add(Of(nested));
                keys.AddPuts([.. transactions[^1]._puts]);
            }
            else if (command.Span[0] == PutCommand.Kind)
            {
                keys.AddPuts(PutCommand.KeyOf(command));
            }
            else if (CommandLayout.TryRead(command.Span, out DeleteCommand delete))
            {
                keys._deletes.Add(KvRange.Only(delete.Key.ToArray()));
            }
            else if (CommandLayout.TryRead(command.Span, out DeleteRangeCommand deleteRange))
            {
                keys._deletes.Add(deleteRange.Range);
            }
        }

        keys.CheckDeletes(keys._deletes);
        foreach (ChangedKeys nested in transactions)
        {
            // Its deletes have been checked against its own puts, branch by branch.
            keys._puts.ExceptWith(nested._puts);
            keys.CheckDeletes(nested._deletes);
            keys._puts.UnionWith(nested._puts);
            keys._deletes.AddRange(nested._deletes);
            keys._conflict ??= nested._conflict;
        }

        return keys;
    }

    private void AddPuts(params ReadOnlySpan<ReadOnlyMemory<byte>> keys)
    {
        foreach (ReadOnlyMemory<byte> key in keys)
        {
            _conflict ??= _puts.Add(key) ? null : key.ToArray();
        }
    }

    private void CheckDeletes(List<KvRange> ranges)
    {
        foreach (KvRange range in ranges)
        {
            // If the range contains any put, it contains the first put at or after its start.
            if (
                _puts.Count > 0
                && KeyOrder.Instance.Compare(range.Start, _puts.Max) <= 0
                && _puts.GetViewBetween(range.Start, _puts.Max).Min is var first
                && range.Contains(first.Span)
            )
            {
                _conflict ??= first.ToArray();
            }
        }
    }
}

using RaftStore.Kv.Commands;

namespace RaftStore.Simulation.Model;

/// <summary>
/// The quotas of <see cref="ModelStore"/>. Usage is recomputed from all keys each time, instead of being tracked in
/// counters.
/// </summary>
internal sealed class ModelQuotas(ModelKeyspace keys)
{
    private readonly SortedDictionary<string, (long MaxBytes, long MaxKeys)> _limits = new(StringComparer.Ordinal);

    /// <summary>The quotas with their usage, ordered by prefix.</summary>
    public IEnumerable<(string Prefix, (long Bytes, long Keys) Limit, (long Bytes, long Keys) Used)> All =>
        _limits.Select(quota => (quota.Key, quota.Value, UsageOf(quota.Key, Sizes())));

    public KvStatus Set(SetQuotaCommand command)
    {
        string prefix = Encoding.ASCII.GetString(command.Prefix.Span);
        if (command is { MaxBytes: KvLimits.None, MaxKeys: KvLimits.None })
        {
            _limits.Remove(prefix);
        }
        else
        {
            _limits[prefix] = (command.MaxBytes, command.MaxKeys);
        }

        return KvStatus.Done;
    }

    /// <summary>Checks the operations against the quotas, without changing the store.</summary>
    /// <returns>True if the operations would increase a prefix's usage to a value above its quota.</returns>
    public bool AreExceededBy(IEnumerable<ReadOnlyMemory<byte>> operations)
    {
        if (_limits.Count == 0)
        {
            return false;
        }

        Dictionary<string, int> sizes = Sizes();
        foreach (ReadOnlyMemory<byte> operation in operations)
        {
            if (CommandLayout.TryRead(operation.Span, out PutCommand put) && !put.KeepsValue)
            {
                sizes[Encoding.ASCII.GetString(put.Key)] = put.Key.Length + put.Value.Length;
            }
            else if (CommandLayout.TryRead(operation.Span, out DeleteCommand delete))
            {
                sizes.Remove(Encoding.ASCII.GetString(delete.Key));
            }
            else if (
                CommandLayout.TryRead(operation.Span, out DeleteRangeCommand deleteRange)
                && deleteRange.Range is var range
            )
            {
                sizes = sizes.Where(size => !range.Contains(Encoding.ASCII.GetBytes(size.Key))).ToDictionary();
            }
        }

        return All.Any(quota =>
            UsageOf(quota.Prefix, sizes) is var after
            && (
                after.Bytes > Math.Max(quota.Limit.Bytes, quota.Used.Bytes)
                || after.Keys > Math.Max(quota.Limit.Keys, quota.Used.Keys)
            )
        );
    }

    private static (long Bytes, long Keys) UsageOf(string prefix, Dictionary<string, int> sizes)
    {
        int[] under = [.. sizes.Where(size => size.Key.StartsWith(prefix)).Select(size => size.Value)];
        return (under.Sum(), under.Length);
    }

    private Dictionary<string, int> Sizes() =>
        keys.Live.ToDictionary(
            item => Encoding.ASCII.GetString(item.Key.Span),
            item => item.Key.Length + item.Value.Length
        );
}

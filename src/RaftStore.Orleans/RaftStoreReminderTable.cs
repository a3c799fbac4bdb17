using System.Globalization;
using Orleans.Configuration;

namespace RaftStore.Orleans;

/// <summary>
/// The reminders of one service, at <c>reminders/SERVICE/HASH/GRAIN-TYPE/GRAIN-KEY/NAME</c>. The grain's hash has eight
/// hexadecimal digits, so a range of Orleans' hash ring is a range of keys.
/// </summary>
internal sealed class RaftStoreReminderTable(IRaftStoreClient client, Keyspace keys, ClusterOptions cluster)
    : IReminderTable
{
    private readonly Keyspace _table = keys["reminders"][cluster.ServiceId];

    public Task StartAsync(CancellationToken cancellationToken = default) =>
        client.CheckAccessAsync(_table, cancellationToken);

    public async Task<ReminderEntry?> ReadRow(GrainId grainId, string reminderName, CancellationToken cancellationToken)
    {
        ByteSequence key = KeysOf(grainId).Key(reminderName);
        return await client.GetAsync(key, cancellationToken).ForOrleans(key) is { } row ? Parse(row) : null;
    }

    public Task<ReminderTableData> ReadRows(GrainId grainId, CancellationToken cancellationToken) =>
        ListAsync([KeysOf(grainId).All], cancellationToken);

    /// <summary>
    /// Reads the reminders whose grain hash is in (<paramref name="begin"/>, <paramref name="end"/>]. Equal bounds
    /// select all.
    /// </summary>
    public Task<ReminderTableData> ReadRows(uint begin, uint end, CancellationToken cancellationToken)
    {
        ByteSequence from = KeysOf(begin).All.End;
        ByteSequence to = KeysOf(end).All.End;

        // A range that wraps around the end of the hash ring is two ranges of keys.
        return ListAsync(
            begin < end
                ? [KeyRange.Between(from, to)]
                : [KeyRange.Between(from, _table.All.End), KeyRange.Between(_table.Prefix, to)],
            cancellationToken
        );
    }

    /// <summary>Writes the reminder without checking its ETag, as <c>RegisterOrUpdateReminder</c> requires.</summary>
    public async Task<string?> UpsertRow(ReminderEntry entry, CancellationToken cancellationToken)
    {
        ByteSequence key = KeysOf(entry.GrainId).Key(entry.ReminderName);
        PutResult put = await client
            .PutAsync(key, ReminderRow.Of(entry), RowJson.Default.ReminderRow, cancellationToken)
            .ForOrleans(key);
        return ETags.Of(put.Revision);
    }

    public async Task<bool> RemoveRow(
        GrainId grainId,
        string reminderName,
        string eTag,
        CancellationToken cancellationToken
    )
    {
        ByteSequence key = KeysOf(grainId).Key(reminderName);
        DeleteOptions options = new() { Condition = WriteCondition.IfRevision(ETags.ToRevision(eTag)) };
        return (await client.DeleteAsync(key, options, cancellationToken).ForOrleans(key)).Deleted > 0;
    }

    public async Task TestOnlyClearTable(CancellationToken cancellationToken) =>
        await client.DeleteRangeAsync(_table.All, options: null, cancellationToken).ForOrleans(_table.Prefix);

    public Task<ReminderEntry?> ReadRow(GrainId grainId, string reminderName) =>
        ReadRow(grainId, reminderName, CancellationToken.None);

    public Task<ReminderTableData> ReadRows(GrainId grainId) => ReadRows(grainId, CancellationToken.None);

    public Task<ReminderTableData> ReadRows(uint begin, uint end) => ReadRows(begin, end, CancellationToken.None);

    public Task<string?> UpsertRow(ReminderEntry entry) => UpsertRow(entry, CancellationToken.None);

    public Task<bool> RemoveRow(GrainId grainId, string reminderName, string eTag) =>
        RemoveRow(grainId, reminderName, eTag, CancellationToken.None);

    public Task TestOnlyClearTable() => TestOnlyClearTable(CancellationToken.None);

    private static ReminderEntry Parse(StoreEntry row) =>
        row.As(RowJson.Default.ReminderRow).Value.ToEntry(ETags.Of(row.ModRevision));

    private Keyspace KeysOf(uint hash) => _table[hash.ToString("x8", CultureInfo.InvariantCulture)];

    private Keyspace KeysOf(GrainId grain) => KeysOf(grain.GetUniformHashCode()).Of(grain);

    private async Task<ReminderTableData> ListAsync(KeyRange[] ranges, CancellationToken cancellationToken)
    {
        List<ReminderEntry> reminders = [];
        foreach (KeyRange range in ranges)
        {
            reminders.AddRange(
                (await client.ListAsync(range, cancellationToken).ForOrleans(_table.Prefix)).Entries.Select(Parse)
            );
        }

        return new ReminderTableData(reminders);
    }
}

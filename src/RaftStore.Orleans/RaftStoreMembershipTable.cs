using System.Text.Json;
using Orleans.Configuration;

namespace RaftStore.Orleans;

/// <summary>
/// The membership table of one Orleans cluster. A read lists the whole table. A write updates a row and the version in
/// one transaction.
/// </summary>
/// <remarks><code>
/// clusters/SERVICE/CLUSTER/version              the table's version; a missing key is version 0
/// clusters/SERVICE/CLUSTER/silos/ADDRESS        a SiloRow
/// clusters/SERVICE/CLUSTER/heartbeats/ADDRESS   the silo's last heartbeat; a separate key,
///                                               so that heartbeats do not change the row's ETag
/// </code></remarks>
internal sealed class RaftStoreMembershipTable : IMembershipTable, IDisposable
{
    private readonly IRaftStoreClient _client;
    private readonly Keyspace _clusters;
    private readonly Keyspace _table;
    private readonly Keyspace _silos;
    private readonly Keyspace _heartbeats;
    private readonly ByteSequence _version;

    /// <summary>Null in an Orleans client, which may not write the table.</summary>
    private MembershipRepair? _repair;

    public RaftStoreMembershipTable(IRaftStoreClient client, Keyspace keys, ClusterOptions cluster)
    {
        _client = client;
        _clusters = keys["clusters"][cluster.ServiceId];
        _table = _clusters[cluster.ClusterId];
        _version = _table.Key("version");
        _silos = _table["silos"];
        _heartbeats = _table["heartbeats"];
    }

    public async Task InitializeMembershipTableAsync(
        bool tryInitTableVersion,
        CancellationToken cancellationToken = default
    )
    {
        await _client.CheckAccessAsync(_table, cancellationToken).ConfigureAwait(false);

        // The gateway list provider of an Orleans client passes false, so only silos repair the table after a restore.
        if (tryInitTableVersion && _repair is null)
        {
            _repair = new MembershipRepair(_client, _table, _silos, _version);
            _repair.Start();
        }
    }

    public void Dispose() => _repair?.Dispose();

    public async Task<MembershipTableData> ReadAllAsync(CancellationToken cancellationToken = default) =>
        Parse(await ListAsync(cancellationToken).ConfigureAwait(false));

    public async Task<MembershipTableData> ReadRowAsync(SiloAddress key, CancellationToken cancellationToken = default)
    {
        TxnResult read = await _client
            .Txn()
            .Get(_version)
            .Get(RowKey(key))
            .Get(HeartbeatKey(key))
            .CommitAsync(cancellationToken)
            .ForOrleans(RowKey(key));
        return Parse(read.Operations.SelectMany(operation => operation.Entries).ToDictionary(entry => entry.Key));
    }

    public Task<bool> InsertRowAsync(
        MembershipEntry entry,
        TableVersion tableVersion,
        CancellationToken cancellationToken = default
    ) => WriteRowAsync(_client.Txn().IfAbsent(RowKey(entry.SiloAddress)), entry, tableVersion, cancellationToken);

    public Task<bool> UpdateRowAsync(
        MembershipEntry entry,
        string etag,
        TableVersion tableVersion,
        CancellationToken cancellationToken = default
    )
    {
        ByteSequence row = RowKey(entry.SiloAddress);
        return WriteRowAsync(
            _client.Txn().IfExists(row).IfRevision(row, ETags.ToRevision(etag)),
            entry,
            tableVersion,
            cancellationToken
        );
    }

    public async Task UpdateIAmAliveAsync(MembershipEntry entry, CancellationToken cancellationToken = default)
    {
        ByteSequence key = HeartbeatKey(entry.SiloAddress);
        await _client.PutAsync(key, entry.IAmAliveTime, RowJson.Default.DateTime, cancellationToken).ForOrleans(key);
    }

    /// <summary>
    /// Deletes the rows of dead silos that were last updated before <paramref name="beforeDate"/>. A silo's start, its
    /// heartbeats and votes against it all count as updates. Keeps the table's version.
    /// </summary>
    public async Task CleanupDefunctSiloEntriesAsync(
        DateTimeOffset beforeDate,
        CancellationToken cancellationToken = default
    )
    {
        Dictionary<ByteSequence, StoreEntry> table = await ListAsync(cancellationToken).ConfigureAwait(false);
        IEnumerable<ByteSequence> defunct = Parse(table)
            .Members.Select(member => member.Item1)
            .Where(silo => silo.Status == SiloStatus.Dead && LastUpdate(silo) < beforeDate.UtcDateTime)
            .Select(silo => RowKey(silo.SiloAddress));

        // Also delete the heartbeat keys of silos that are no longer in the membership table. A silo that resumes after
        // a long pause can write a heartbeat after its membership row was deleted.
        IEnumerable<ByteSequence> orphaned = table
            .Keys.Where(_heartbeats.Contains)
            .Select(key => _heartbeats.Translate(key, _silos))
            .Where(row => !table.ContainsKey(row));

        foreach (ByteSequence row in defunct.Concat(orphaned))
        {
            ByteSequence heartbeat = _silos.Translate(row, _heartbeats);
            await _client
                .Txn()
                .IfRevision(row, RevisionOf(row))
                .IfRevision(heartbeat, RevisionOf(heartbeat))
                .Delete(row)
                .Delete(heartbeat)
                .CommitAsync(cancellationToken)
                .ForOrleans(row);
        }

        long RevisionOf(ByteSequence key) => table.GetValueOrDefault(key)?.ModRevision ?? 0;
    }

    public async Task DeleteMembershipTableEntriesAsync(
        string clusterId,
        CancellationToken cancellationToken = default
    ) =>
        await _client
            .DeleteRangeAsync(_clusters[clusterId].All, options: null, cancellationToken)
            .ForOrleans(_clusters[clusterId].Prefix);

    // The following methods are obsolete, but the interface still requires them.
    Task IMembershipTable.InitializeMembershipTable(bool tryInitTableVersion) =>
        InitializeMembershipTableAsync(tryInitTableVersion);

    Task<MembershipTableData> IMembershipTable.ReadAll() => ReadAllAsync();

    Task<MembershipTableData> IMembershipTable.ReadRow(SiloAddress key) => ReadRowAsync(key);

    Task<bool> IMembershipTable.InsertRow(MembershipEntry entry, TableVersion tableVersion) =>
        InsertRowAsync(entry, tableVersion);

    Task<bool> IMembershipTable.UpdateRow(MembershipEntry entry, string etag, TableVersion tableVersion) =>
        UpdateRowAsync(entry, etag, tableVersion);

    Task IMembershipTable.UpdateIAmAlive(MembershipEntry entry) => UpdateIAmAliveAsync(entry);

    Task IMembershipTable.CleanupDefunctSiloEntries(DateTimeOffset beforeDate) =>
        CleanupDefunctSiloEntriesAsync(beforeDate);

    Task IMembershipTable.DeleteMembershipTableEntries(string clusterId) =>
        DeleteMembershipTableEntriesAsync(clusterId);

    private static DateTime LastUpdate(MembershipEntry silo) =>
        (silo.SuspectTimes ?? []).Select(vote => vote.Item2).Append(silo.StartTime).Append(silo.IAmAliveTime).Max();

    private ByteSequence RowKey(SiloAddress silo) => _silos.Key(silo.ToParsableString());

    private ByteSequence HeartbeatKey(SiloAddress silo) => _heartbeats.Key(silo.ToParsableString());

    private async Task<Dictionary<ByteSequence, StoreEntry>> ListAsync(CancellationToken cancellationToken)
    {
        if (_repair is not null)
        {
            return await _repair.ListAsync(cancellationToken).ForOrleans(_table.Prefix);
        }

        ListResult listing = await _client.ListAsync(_table.All, cancellationToken).ForOrleans(_table.Prefix);
        return listing.Entries.ToDictionary(entry => entry.Key);
    }

    private async Task<bool> WriteRowAsync(
        TxnBuilder conditions,
        MembershipEntry entry,
        TableVersion next,
        CancellationToken cancellationToken
    )
    {
        StoreEntry row = new(
            RowKey(entry.SiloAddress),
            JsonSerializer.SerializeToUtf8Bytes(SiloRow.Of(entry), RowJson.Default.SiloRow)
        );
        StoreEntry version = new(_version, JsonSerializer.SerializeToUtf8Bytes(next.Version, RowJson.Default.Int32));
        TxnResult result = await conditions
            .IfRevision(_version, ETags.ToRevision(next.VersionEtag))
            .Put(_version, version.Value)
            .Put(row.Key, row.Value)
            .CommitAsync(cancellationToken)
            .ForOrleans(row.Key);
        if (result.Succeeded)
        {
            _repair?.Wrote(result.Revision, row, version);
        }

        return result.Succeeded;
    }

    private MembershipTableData Parse(Dictionary<ByteSequence, StoreEntry> table)
    {
        List<Tuple<MembershipEntry, string>> members = [];
        foreach (StoreEntry row in table.Values.Where(entry => _silos.Contains(entry.Key)))
        {
            MembershipEntry silo = row.As(RowJson.Default.SiloRow).Value.ToEntry();
            if (
                table.GetValueOrDefault(HeartbeatKey(silo.SiloAddress))?.As(RowJson.Default.DateTime).Value
                    is { } heartbeat
                && heartbeat > silo.IAmAliveTime
            )
            {
                silo.IAmAliveTime = heartbeat;
            }

            members.Add(Tuple.Create(silo, ETags.Of(row.ModRevision)));
        }

        Entry<int>? version = table.GetValueOrDefault(_version)?.As(RowJson.Default.Int32);
        return new MembershipTableData(
            members,
            new TableVersion(version?.Value ?? 0, ETags.Of(version?.ModRevision ?? 0))
        );
    }
}

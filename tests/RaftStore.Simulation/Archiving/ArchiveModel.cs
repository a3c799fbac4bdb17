using RaftStore.Kv.Auth;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Tables;
using RaftStore.Raft.Core;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Model;

namespace RaftStore.Simulation.Archiving;

/// <summary>All that a restore must bring back, as text.</summary>
internal sealed record StoreContent(long Revision, string Keys, string Users)
{
    public StoreContent(long revision, IEnumerable<StoredItem> keys, IEnumerable<(string Name, string Secret)> users)
        : this(
            revision,
            string.Join(' ', keys.Select(Describe)),
            string.Join(' ', users.Select(user => $"{user.Name}:{user.Secret}"))
        ) { }

    public static StoreContent Of(KvView view)
    {
        using KvReader reader = view.OpenReader();
        return new(
            view.Revision,
            reader.Read(new RangeQuery(KvRange.From(default))).Items(),
            view.Table<AuthView>().Accounts.Select(account => (account.Name, account.Secret))
        );
    }

    private static string Describe(StoredItem item) =>
        $"{Encoding.ASCII.GetString(item.Key.Span)}={Crc32C.Compute(item.Value.Span):x8}/{item.CreateRevision}/{item.ModRevision}/{item.Version}/{item.Lease}";
}

/// <summary>
/// A state that the cluster had, with the true times of the entry that led to it, in virtual milliseconds.
/// </summary>
internal sealed record PastState(StoreContent Content, long ProposedMs, long CommittedMs);

/// <summary>
/// Every state that the cluster has had. The model applies the committed log to a <see cref="ModelStore"/> and to a
/// list of users, and takes its times from the simulator. It knows nothing of files or of the cluster's clocks.
/// </summary>
internal sealed class ArchiveModel(SimulatedWorld world)
{
    private readonly ModelStore _store = new(new());
    private readonly SortedDictionary<string, string> _users = new(StringComparer.Ordinal);
    private readonly Dictionary<string, (long Revision, string Name, string? Secret)> _userChanges = [];
    private readonly List<PastState> _states = [new(new StoreContent(1, "", ""), 0, 0)];
    private readonly Dictionary<EntryId, (long TimeMs, bool IsClockWrong)> _proposals = [];
    private long _index;
    private long _usersRevision;

    /// <summary>Oldest first.</summary>
    public IReadOnlyList<PastState> States => _states;

    public StoreContent Newest => _states[^1].Content;

    /// <summary>
    /// The revision after the last entry of a leader whose time of day was wrong; 0 if there is no such entry.
    /// </summary>
    public long WrongClockRevision { get; private set; }

    /// <summary>
    /// Makes a command that sets a user's secret, or deletes the user if <paramref name="secret"/> is null.
    /// </summary>
    public ReadOnlyMemory<byte> ChangeUser(string name, string? secret)
    {
        AuthRecord[] user =
        [
            new AuthAccount(
                name,
                IsToken: false,
                Number: _usersRevision + 2,
                secret ?? "",
                SecretRevision: 0,
                ExpiresMs: 0,
                Roles: []
            ),
        ];
        AuthChange change = new(_usersRevision, IsEnabled: false)
        {
            Puts = secret is null ? [] : user,
            Removals = secret is null ? user : [],
        };
        ReadOnlyMemory<byte> command = change.Encode();
        _userChanges[Convert.ToBase64String(command.Span)] = (_usersRevision, name, secret);
        return command;
    }

    /// <summary>
    /// Called after each iteration of an event loop, before its commits. A leader is the first to have an entry.
    /// </summary>
    public void Observe(SimulatedMachine machine)
    {
        RaftNode core = machine.Replica!.Core;
        for (
            int place = core.Log.Count - 1;
            place >= 0 && core.Log[place] is var batch && batch.FirstIndex > _index;
            place--
        )
        {
            _proposals.TryAdd(batch.Last, (world.Events.NowMs, machine.TimeOfDayOffsetMs != 0));
        }
    }

    /// <summary>Called once for each committed batch, in order.</summary>
    public void Commit(EntryBatch batch)
    {
        (long proposedMs, bool isClockWrong) = _proposals[batch.Last];
        foreach (Entry entry in batch)
        {
            if (entry.Kind == EntryKind.Command && !entry.Payload.IsEmpty)
            {
                Apply(entry, batch.ClusterTimeMs);
                StoreContent content = new(
                    _store.Keys.Revision,
                    _store.Keys.Live,
                    _users.Select(user => (user.Key, user.Value))
                );
                if (content != Newest)
                {
                    _states.Add(new PastState(content, proposedMs, world.Events.NowMs));
                }
            }
        }

        (_index, WrongClockRevision) = (batch.LastIndex, isClockWrong ? Newest.Revision : WrongClockRevision);
    }

    private void Apply(Entry entry, long clusterTimeMs)
    {
        if (
            _userChanges.TryGetValue(
                Convert.ToBase64String(entry.Payload),
                out (long Revision, string Name, string? Secret) change
            )
        )
        {
            if (change.Revision == _usersRevision)
            {
                _usersRevision++;
                _users.Remove(change.Name);
                if (change.Secret is not null)
                {
                    _users.Add(change.Name, change.Secret);
                }
            }
        }
        else if (
            !CommandLayout.TryRead(entry.Payload, out CompactCommand _)
            && !CommandLayout.TryRead(entry.Payload, out SetClockCommand _)
            && !CommandLayout.TryRead(entry.Payload, out SettingsCommand _)
        )
        {
            _store.Apply(entry.Id.Index, clusterTimeMs, entry.Payload);
        }
    }
}

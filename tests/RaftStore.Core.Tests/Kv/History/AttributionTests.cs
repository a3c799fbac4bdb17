using RaftStore.Kv.Commands;
using RaftStore.Kv.History;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tests.Properties;
using RaftStore.Kv.Tests.Support;
using RaftStore.Simulation.Clients;

namespace RaftStore.Kv.Tests.History;

/// <summary>
/// The times and authors of changes. Each test starts with the key <c>old</c>, which was written before any leader gave
/// its clock.
/// </summary>
public sealed class AttributionTests
{
    private const long StartMs = 1_700_000_000_000;

    private KvStore _store = new();

    public AttributionTests()
    {
        Apply(PutCommand.Encode("old"u8, "v"u8));
        Apply(new SetClockCommand(StartMs).ToBytes(), elapsedMs: 500);
    }

    private KvView View => _store.Current;

    [Fact]
    public void Attribution_AfterCompactionAndASnapshot_StaysWithTheKey()
    {
        Apply(PutCommand.Encode("anonymous"u8, "v"u8), elapsedMs: 10);
        Apply(CommandGenerators.EnableAuth);
        Apply(PutCommand.Encode("b"u8, "first"u8), account: CommandGenerators.Root);
        Apply(PutCommand.Encode("b"u8, new byte[1000]), elapsedMs: 10, account: 4);
        Apply(CompactCommand.Encode(View.Revision), elapsedMs: 10, CommandGenerators.Root);

        Restart();

        Attribution[] kept =
        [
            View.AttributionOf("old"u8),
            View.AttributionOf("anonymous"u8),
            View.AttributionOf("b"u8),
        ];
        Assert.Equal([default, new(StartMs + 10, 0), new(StartMs + 20, 4)], kept);
        Assert.Equal(
            [
                new(AuthorKind.Unknown, "unknown"),
                new(AuthorKind.Anonymous, "anonymous"),
                new Author(AuthorKind.User, "user4"),
            ],
            kept.Select(attribution => View.AuthorOf(attribution))
        );
    }

    [Fact]
    public void Hash_OtherTimeOrAuthor_Differs()
    {
        byte[] snapshot = SnapshotBytes.Write(View);

        Assert.Distinct([
            HashOfPut(elapsedMs: 0, account: 3),
            HashOfPut(elapsedMs: 0, account: 4),
            HashOfPut(elapsedMs: 1, account: 3),
        ]);

        string HashOfPut(long elapsedMs, long account)
        {
            _store = SnapshotBytes.Load(snapshot);
            Apply(PutCommand.Encode("k"u8, "v"u8), elapsedMs, account);
            return View.Hash;
        }
    }

    [Fact]
    public void Author_AccountDeleted_KeepsItsName()
    {
        Apply(CommandGenerators.EnableAuth);
        Apply(CommandGenerators.RemoveUser(View, "user3"));

        Restart();

        Assert.Equal(new Author(AuthorKind.User, "user3"), View.AuthorOf(3));
        Assert.Equal(new Author(AuthorKind.Unknown, "deleted account 99"), View.AuthorOf(99));
    }

    [Fact]
    public void Author_LeaseEnds_IsTheExpiryOrWhoRevokedIt()
    {
        foreach (int id in (int[])[1, 2])
        {
            Apply(new GrantLeaseCommand(id, TtlMs: 1000).ToBytes());
            Apply(PutCommand.Encode(Bytes.Numbered("k", id), "v"u8, lease: LeaseBinding.Of(id)), account: 3);
        }

        Apply(new RevokeLeaseCommand(2).ToBytes(), account: 4);
        Apply(new ExpireLeasesCommand(Term: 1).ToBytes());
        Apply(new ExpireLeasesCommand(Term: 1).ToBytes(), elapsedMs: 60_000);
        Apply(PutCommand.Encode("next"u8, "v"u8));

        Restart();

        using KvReader reader = _store.OpenReader()!;
        ChangeLogPage page = new(
            reader,
            KvRange.From(default),
            since: View.Revision - 3,
            View.Revision,
            maxRevisions: 10,
            maxChanges: 1
        );
        while (page.Step()) { }

        Assert.Equal(
            [
                (new(StartMs + 60_000, 0), 0),
                (new(StartMs + 60_000, Attribution.LeaseExpiry), 1),
                (new Attribution(StartMs, 4), 0L),
            ],
            page.Revisions.Select(revision => (revision.Attribution, revision.Changes[0].Lease))
        );
        Assert.Equal(AuthorKind.LeaseExpiry, View.AuthorOf(page.Revisions[1].Attribution).Kind);
    }

    private void Restart() => _store = SnapshotBytes.Load(SnapshotBytes.Write(View));

    private void Apply(byte[] command, long elapsedMs = 0, long account = 0) =>
        Assert.Equal(
            KvStatus.Done,
            new Step(account == 0 ? command : Guards.As(account, command).ToArray(), elapsedMs).ApplyTo(_store).Status
        );
}

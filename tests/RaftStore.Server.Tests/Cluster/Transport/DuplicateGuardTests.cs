using Microsoft.Extensions.Time.Testing;
using RaftStore.Cluster.Transport;
using RaftStore.Node.Handshakes;
using RaftStore.Node.Messages;
using RaftStore.Raft.Membership;

namespace RaftStore.Cluster.Tests.Transport;

public sealed class DuplicateGuardTests : IDisposable
{
    private static readonly Member Listed = new(N2, "n2", "a:1", "");
    private static readonly PeerProcess First = new(1, "a:1");
    private static readonly PeerProcess Second = new(2, "b:1");

    private readonly FakeTimeProvider _time = new();
    private readonly LineLogger _log = new();
    private readonly DuplicateGuard _guard;
    private Func<PeerProcess?> _respond = () => First;
    private int _probes;
    private int _disconnects;

    public DuplicateGuardTests() => _guard = new DuplicateGuard(Probe, _ => _disconnects++, _time, _log);

    public void Dispose() => _log.Dispose();

    [Theory]
    [InlineData(true, "b:1", "b:1")]
    [InlineData(false, "b:1", "b:1")] // This node has just started.
    [InlineData(true, "a:1", "remote:9")] // The copy has the same flags.
    public void Admit_WhileTheFirstResponds_RefusesAndNamesBoth(bool knowsFirst, string address, string named)
    {
        if (knowsFirst)
        {
            Admit(First);
        }

        PeerProcess copy = new(2, address);
        Assert.Equal(HandshakeRefusal.Duplicate, Admit(copy, knowsFirst ? PeerContact.Outgoing : PeerContact.None));
        Assert.Equal(HandshakeRefusal.Duplicate, Admit(copy, PeerContact.Incoming));

        Assert.Equal(new DuplicateProcess("n2", "a:1", named), Assert.Single(_guard.Recent));
        Assert.Contains($"at a:1 and at {named}", Assert.Single(_log.Lines));
        Assert.Equal((HandshakeRefusal.None, 0), (Admit(First), _disconnects));
        _time.Advance(TimeSpan.FromHours(1));
        Assert.Empty(_guard.Recent);
    }

    [Fact]
    public void Admit_RefusedCopyWhileTheFirstRestarts_StaysRefused()
    {
        Admit(Second);
        _respond = () => null;

        Assert.Equal(HandshakeRefusal.Duplicate, Admit(Second));
        Assert.Equal(HandshakeRefusal.None, Admit(First with { Incarnation = 3 }));
    }

    [Fact]
    public void Admit_ReconnectOrRestartInPlace_NeedsNoProbe()
    {
        Assert.Equal(HandshakeRefusal.None, Admit(First));
        Assert.Equal(HandshakeRefusal.None, Admit(First, PeerContact.Incoming));
        Assert.Equal(HandshakeRefusal.None, Admit(First with { Incarnation = 3 }));
        Assert.Equal(HandshakeRefusal.None, Admit(First with { Incarnation = 0 }, PeerContact.Incoming));
        Assert.Equal(0, _probes);
    }

    [Fact]
    public void Admit_RestartBehindHalfOpenConnections_ClosesThem()
    {
        Admit(First);
        PeerProcess next = First with { Incarnation = 3 };
        _respond = () => next;

        Assert.Equal((HandshakeRefusal.None, 1), (Admit(next, PeerContact.Incoming), _disconnects));
    }

    [Fact]
    public void Admit_FirstDoesNotRespond_WaitsUntilItsConnectionsEnd()
    {
        Admit(First);
        _respond = () => null;

        Assert.Equal(HandshakeRefusal.Busy, Admit(Second, PeerContact.Incoming));
        Assert.Empty(_guard.Recent);
        Assert.Equal((HandshakeRefusal.None, 1), (Admit(Second, PeerContact.Outgoing), _disconnects));

        // The first process was only frozen.
        _respond = () => Second;
        Assert.Equal(HandshakeRefusal.Duplicate, Admit(First, PeerContact.Incoming));
    }

    [Fact]
    public void Admit_AnotherAcceptedDuringTheProbe_IsRefused()
    {
        _respond = () =>
        {
            Admit(First);
            return null;
        };

        Assert.Equal(HandshakeRefusal.Busy, Admit(Second));
    }

    [Fact]
    public void Admit_SameProcessReachedAtAnAlias_KeepsItsConnections()
    {
        foreach (PeerProcess? responder in new PeerProcess?[] { First, null })
        {
            _respond = () => responder;
            Assert.Equal(HandshakeRefusal.None, Admit(First with { Address = "alias:1" }, PeerContact.Incoming));
            Assert.Equal(HandshakeRefusal.None, Admit(First, PeerContact.Incoming));
        }

        Assert.Equal(0, _disconnects);
    }

    [Fact]
    public void OlderCopy_ReportedByAClone_IsIgnored()
    {
        Admit(First);

        _guard.NoteOlderCopy(Listed, Second, PeerContact.None);
        _guard.NoteOlderCopy(Listed, Second with { Address = First.Address }, PeerContact.Incoming);

        Assert.False(_guard.HasOlderCopy(Listed.Id));
    }

    [Fact]
    public void OlderCopy_ReportedByTheMember_LastsUntilAnotherProcessIsAccepted()
    {
        Admit(First);

        _guard.NoteOlderCopy(Listed, First, PeerContact.Incoming);
        Admit(First);
        Assert.True(_guard.HasOlderCopy(Listed.Id));

        Admit(First with { Incarnation = 3 });
        Assert.False(_guard.HasOlderCopy(Listed.Id));
    }

    private PeerProcess? Probe(Member member, string address)
    {
        _probes++;
        return _respond();
    }

    private HandshakeRefusal Admit(PeerProcess process, PeerContact contact = PeerContact.None) =>
        (
            Record.Exception(() => _guard.Admit(Listed, process, "remote:9", contact)) is { } thrown
                ? Assert.IsType<HandshakeException>(thrown)
                : null
        )?.Refusal
        ?? HandshakeRefusal.None;
}

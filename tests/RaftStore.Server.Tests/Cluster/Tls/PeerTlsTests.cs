using Microsoft.Extensions.Logging.Abstractions;
using RaftStore.Cluster.Settings;
using RaftStore.Cluster.Tests.Hosting;
using RaftStore.Cluster.Tests.Transport;
using RaftStore.Cluster.Tls;
using RaftStore.Node;
using RaftStore.Raft.Membership;
using RaftStore.Testing;

namespace RaftStore.Cluster.Tests.Tls;

/// <summary>TLS between nodes.</summary>
public sealed class PeerTlsTests : IDisposable
{
    private readonly RaftStoreTestCertificates _ca = new("test");

    public void Dispose() => _ca.Dispose();

    [Fact]
    public void Frames_OfEverySize_ArriveWholeAndInOrder()
    {
        (PeerNodeHarness one, PeerNodeHarness two) = Pair(Of("n1"), Of("n2"));
        using (one)
        using (two)
        {
            Eventually.True(
                () => one.CountEvents("connected") >= 3 && two.CountEvents("connected") >= 3,
                "every channel is connected"
            );
            PeerFrame[] frames = [.. new[] { 40, 100, 70_000, 3_000_000, 50, 900_000 }.Select(TestFrames.Whole)];

            foreach (PeerFrame frame in frames)
            {
                Assert.True(one.Transport.Send(N2, PeerChannel.Bulk, frame));
            }

            Eventually.True(() => two.Received.Count == frames.Length, "all frames have arrived");
            Assert.All(frames.Zip(two.Received), pair =>
                Assert.Equal(pair.First.Head.ToArray().AsSpan(), pair.Second.Frame.ToArray().AsSpan())
            );
        }
    }

    [Fact]
    public void Node_WithAnothersCertificate_GetsNowhere() => AssertApart(Of("n1"), Of("n3"));

    [Fact]
    public void Node_WithAnExpiredCertificate_GetsNowhere() =>
        AssertApart(Of("n1"), Load(_ca.IssueFiles("n2", "n2", isExpired: true)));

    [Fact]
    public void Node_OfAnotherCa_GetsNowhere()
    {
        using RaftStoreTestCertificates foreign = new("test");
        AssertApart(Of("n1"), Load(foreign.IssueFiles("n2", "n2")));
    }

    [Fact]
    public void Node_WithoutTls_GetsNowhere() => AssertApart(Of("n1"), null);

    // Defect: initial members knew each other's certificates only by the node's name, and refused these.
    [Fact]
    public async Task Nodes_WhoseCertificatesNameOnlyTheirHost_FormACluster()
    {
        await using HostCluster cluster = new(nodes: 2);
        foreach (string name in cluster.Names)
        {
            await cluster.StartAsync(cluster.SettingsOf(name) with { PeerTls = _ca.IssueFiles(name, "127.0.0.1") });
        }

        cluster.AwaitLeader();
        Assert.Single(cluster.Names.Select(name => cluster[name].Cluster).Distinct());
    }

    // cert-manager and Vault often hand out only the intermediate CA, and etcd 3.5.30 takes that.
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Nodes_TrustAnIntermediateWithoutItsRoot_MeetOnlyWhomItHasSigned(bool isNamesake)
    {
        using RaftStoreTestCertificates intermediate = new("issuing", _ca),
            namesake = new("issuing", _ca);
        TlsPaths second = (isNamesake ? namesake : intermediate).IssueFiles("n2", "n2") with
        {
            Authorities = intermediate.CaFile,
        };
        TlsFiles other = Load(second);
        if (isNamesake)
        {
            AssertApart(Load(intermediate.IssueFiles("n1", "n1")), other);
            return;
        }

        (PeerNodeHarness one, PeerNodeHarness two) = Pair(Load(intermediate.IssueFiles("n1", "n1")), other);
        using (one)
        using (two)
        {
            Eventually.True(
                () => one.CountEvents("connected") >= 3 && two.CountEvents("connected") >= 3,
                "every channel is connected"
            );
        }
    }

    [Theory]
    [InlineData("n4", "n4")]
    [InlineData("n3", "localhost")] // Defect: it was taken for the initial member whose name it had been given.
    public void Newcomer_OnAnotherMembersList_IsAccepted(string name, string certificate) =>
        Assert.True(
            IsAcceptedByNodeThatWasAway(With(name, "localhost:1"), certificate, witnessList: With(name, "localhost:1"))
        );

    [Fact]
    public void Newcomer_OnNobodysList_GetsNowhere() =>
        Assert.False(
            IsAcceptedByNodeThatWasAway(With("n4", "localhost:1"), "n4", witnessList: PeerNodeHarness.Members(3))
        );

    [Fact]
    public void Newcomer_ClaimsAListedNameWithItsOwnHost_GetsNowhere() =>
        Assert.False(
            IsAcceptedByNodeThatWasAway(With("n4", "localhost:1"), "localhost", witnessList: With("n4", "127.0.0.4:1"))
        );

    [Fact]
    public void Newcomer_ListedByAFalseWitness_GetsNowhere() =>
        Assert.False(
            IsAcceptedByNodeThatWasAway(
                With("n4", "localhost:1"),
                "n4",
                witnessList: With("n4", "localhost:1"),
                witnessCertificate: "n4"
            )
        );

    [Theory]
    [InlineData("n4", true)]
    [InlineData("n5", false)]
    public void Newcomer_OnNobodysList_IsAcceptedIfTheOperatorNamesIt(string trusted, bool isAccepted) =>
        Assert.Equal(
            isAccepted,
            IsAcceptedByNodeThatWasAway(
                With("n4", "localhost:1"),
                "n4",
                witnessList: PeerNodeHarness.Members(3),
                trusted: [trusted]
            )
        );

    [Fact]
    public void Ca_Removed_EndsOpenConnections()
    {
        using RaftStoreTestCertificates next = new("next");
        (PeerNodeHarness one, PeerNodeHarness two) = Pair(Of("n1"), Of("n2"));
        using (one)
        using (two)
        {
            Eventually.True(
                () => one.CountEvents("connected") >= 3 && two.CountEvents("connected") >= 3,
                "every channel is connected"
            );

            File.Copy(next.CaFile, _ca.CaFile, overwrite: true);

            Eventually.True(
                () => one.CountEvents("lost") >= 3 && two.CountEvents("lost") >= 3,
                "every channel is closed"
            );
        }
    }

    // Only n1 has the list, so it must end both the connections that it has dialled and those that it has accepted.
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Certificate_OrItsIntermediateCaRevoked_EndsOpenConnectionsAndOpensNoMore(bool revokesCa)
    {
        using RaftStoreTestCertificates intermediate = new("intermediate", _ca);
        TlsPaths second = intermediate.IssueFiles("n2", "n2") with { Authorities = _ca.CaFile };
        File.AppendAllText(second.Certificate, File.ReadAllText(intermediate.CaFile));
        string crl = _ca.CaFile + ".crl";
        File.WriteAllText(crl, RevocationLists.Of(_ca, days: 7));
        RevocationFile revocations = new(crl, Supervisors.Strict(), NullLogger.Instance);
        using TlsFiles first = Load(_ca.IssueFiles("n1", "n1"), revocations);
        (PeerNodeHarness one, PeerNodeHarness two) = Pair(first, Load(second));
        using (one)
        using (two)
        {
            Eventually.True(
                () => one.CountEvents("connected") >= 3 && two.CountEvents("connected") >= 3,
                "every channel is connected"
            );

            File.WriteAllText(
                crl,
                revokesCa
                    ? RevocationLists.Of(_ca, days: 7, intermediate.CaFile)
                    : RevocationLists.Of(intermediate, days: 7, second.Certificate)
            );

            Eventually.True(
                () => one.CountEvents("lost") >= 3 && two.CountEvents("lost") >= 3,
                "every channel is closed"
            );
        }

        AssertApart(first, Load(second));
    }

    // Defect: the connections still had the old certificates when their CA was removed, and forwarded writes were lost
    // with them.
    [Fact]
    public void Certificate_ReplacedWhileFramesFlow_IsUsedWithoutLosingOne()
    {
        TlsFiles own = Of("n1");
        (PeerNodeHarness one, PeerNodeHarness two) = Pair(own, Of("n2"));
        using (one)
        using (two)
        {
            Eventually.True(
                () => one.CountEvents("connected") >= 3 && two.CountEvents("connected") >= 3,
                "every channel is connected"
            );
            List<int> sent = [];

            Of("n1").Dispose();
            own.Reload();
            Eventually.True(() => SendSome() && Accepted() >= 6, "every channel is opened again");

            Eventually.True(() => two.Received.Count == sent.Count, "all frames have arrived");
            Assert.Equal(sent, two.Received.Select(received => received.Frame.Length));
            Assert.Equal((3, 0), (one.CountEvents("connected"), one.CountEvents("lost")));

            int Accepted() => two.Log.Lines.Count(line => line.Contains(") connected for "));

            bool SendSome()
            {
                for (int i = 0; i < 50; i++)
                {
                    PeerFrame frame = TestFrames.Whole(40 + (sent.Count % 100), mark: 1);
                    sent.Add(frame.LengthBytes);
                    Assert.True(one.Transport.Send(N2, PeerChannel.Bulk, frame));
                }

                return true;
            }
        }
    }

    /// <summary>The list in which member 4 has replaced member 3.</summary>
    private static Configuration With(string name, string address) =>
        new([.. PeerNodeHarness.Members(2).Members, new Member(N4, name, address, "")]);

    /// <summary>Lets member 4 dial member 1, which only knows members 1 to 3. Member 2 is the witness.</summary>
    private bool IsAcceptedByNodeThatWasAway(
        Configuration claimed,
        string certificate,
        Configuration witnessList,
        string witnessCertificate = "n2",
        string[]? trusted = null
    )
    {
        using PeerNodeHarness witness = PeerNodeHarness.Listen(witnessList, 2, certificates: Of(witnessCertificate));
        using PeerNodeHarness away = PeerNodeHarness.Listen(
            PeerNodeHarness.Members(3),
            1,
            addressOf: Only(witness),
            certificates: Of("n1"),
            trusted: trusted
        );
        using PeerNodeHarness newcomer = PeerNodeHarness.Listen(
            claimed,
            4,
            addressOf: Only(away),
            certificates: Of(certificate)
        );
        witness.Dial();
        away.Dial();
        newcomer.Dial();

        Eventually.True(
            () => newcomer.CountEvents("connected") > 0 || away.Meter.Snapshot.HandshakesRefused >= 20,
            "it is accepted, or refused many times"
        );
        return newcomer.CountEvents("connected") > 0;

        static Func<Member, string> Only(PeerNodeHarness node) =>
            member => $"localhost:{(member.Id == node.Transport.Self.Id ? node.Port : 1)}";
    }

    private static (PeerNodeHarness One, PeerNodeHarness Two) Pair(TlsFiles first, TlsFiles? second)
    {
        Configuration members = PeerNodeHarness.Members(2);
        PeerNodeHarness[] nodes = new PeerNodeHarness[2];
        TlsFiles?[] certificates = [first, second];
        for (int i = 0; i < 2; i++)
        {
            nodes[i] = PeerNodeHarness.Listen(
                members,
                (uint)(i + 1),
                addressOf: member => $"localhost:{nodes[member.Id.Value - 1].Port}",
                certificates: certificates[i]
            );
        }

        nodes[0].Dial();
        nodes[1].Dial();
        return (nodes[0], nodes[1]);
    }

    /// <summary>Checks that neither node takes the other's connections.</summary>
    private static void AssertApart(TlsFiles first, TlsFiles? second)
    {
        (PeerNodeHarness one, PeerNodeHarness two) = Pair(first, second);
        using (one)
        using (two)
        {
            Eventually.True(() => one.Meter.Snapshot.HandshakesRefused >= 3, "the first node refuses the second");
            Assert.Equal((0, 0), (one.CountEvents("connected"), two.CountEvents("connected")));
        }
    }

    private static TlsFiles Load(TlsPaths paths, RevocationFile? revocations = null) =>
        new(paths, "nodes", (_, _) => [], Supervisors.Strict(), NullLogger.Instance, revocations);

    private TlsFiles Of(string host) => Load(_ca.IssueFiles(host, host));
}

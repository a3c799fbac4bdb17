using RaftStore.Cluster.Transport;
using RaftStore.Node.Codec;
using RaftStore.Node.Messages;

namespace RaftStore.Cluster.Tests.Transport;

/// <summary>
/// The bytes of the messages before the first frame. Every version must be able to read those of every other, to find
/// out which version both support.
/// </summary>
public sealed class GoldenHandshakeTests
{
    private const string Hello =
        "525350312D00000011CA2986"
        + "0801100219887766554433221120012A026E3130AC023A026E3240034A0A687474703A2F2F613A315203613A32";

    private const string Refusal = "525350310C0000001E668F2D" + "08081204676F6E6532026E32";

    private const string ResponseHex =
        "52535031510000004AE8DBDA"
        + "180121887766554433221128AC0232026E323A0A687474703A2F2F623A31400249050000000000000051060000000000"
        + "00005A03623A3260036A090A026E311203613A326A090A026E321203623A327001";

    private static readonly HandshakeRequest HelloSent = new()
    {
        MinVersion = 1,
        MaxVersion = 2,
        ClusterId = 0x1122334455667788,
        SenderId = 1,
        SenderName = "n1",
        TargetId = 300,
        TargetName = "n2",
        Channel = HandshakeChannel.Snapshot,
        ClientAddress = "http://a:1",
        PeerAddress = "a:2",
    };

    private static readonly HandshakeResponse RefusalSent = new()
    {
        Refusal = HandshakeRefusal.Removed,
        Reason = "gone",
        Name = "n2",
    };

    private static readonly HandshakeResponse ResponseSent = new()
    {
        Version = 1,
        ClusterId = 0x1122334455667788,
        NodeId = 300,
        Name = "n2",
        ClientAddress = "http://b:1",
        Stage = NodeStage.Discovering,
        Incarnation = 5,
        Instance = 6,
        PeerAddress = "b:2",
        Expect = 3,
        InitialMembers =
        [
            new InitialClusterMember { Name = "n1", PeerAddress = "a:2" },
            new InitialClusterMember { Name = "n2", PeerAddress = "b:2" },
        ],
        Firm = true,
    };

    [Fact]
    public void Handshakes_ThisVersion_EncodeToTheReleasedBytes()
    {
        Assert.Equal(Hello, Convert.ToHexString(HandshakeFrames.Encode(HelloSent)));
        Assert.Equal(Refusal, Convert.ToHexString(HandshakeFrames.Encode(RefusalSent)));
        Assert.Equal(ResponseHex, Convert.ToHexString(HandshakeFrames.Encode(ResponseSent)));
    }

    [Fact]
    public void Handshakes_ReleasedBytes_AreDecoded()
    {
        Assert.Equal(HelloSent, Read<HandshakeRequest>(Hello));
        Assert.Equal(RefusalSent, Read<HandshakeResponse>(Refusal));
        HandshakeResponse response = Read<HandshakeResponse>(ResponseHex)!;
        Assert.Equal(ResponseSent.InitialMembers.AsEnumerable(), response.InitialMembers.AsEnumerable());
        Assert.Equal(ResponseSent, response with { InitialMembers = ResponseSent.InitialMembers });
    }

    // A newer version may have more fields.
    [Fact]
    public void Hello_WithAFieldOfALaterVersion_IsUnderstood()
    {
        byte[] longer = [.. MessageOf(Hello), 0xFA, 0x01, 0x03, (byte)'n', (byte)'e', (byte)'w'];

        HandshakeRequest? read = ProtobufMessages.TryParse<HandshakeRequest>(longer);

        Assert.Equal((HelloSent.SenderName, HelloSent.MaxVersion), (read?.SenderName, read?.MaxVersion));
    }

    private static T? Read<T>(string frame)
        where T : class => ProtobufMessages.TryParse<T>(MessageOf(frame));

    private static byte[] MessageOf(string frame) => Convert.FromHexString(frame)[HandshakeFrames.HeaderBytes..];
}

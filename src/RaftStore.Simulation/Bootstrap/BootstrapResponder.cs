using RaftStore.Node.Bootstrap;
using RaftStore.Node.Codec;
using RaftStore.Node.Handshakes;
using RaftStore.Node.Messages;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Bootstrap;

/// <summary>Responds to non-members on a machine's peer port, with the product's own handshake, probe and bootstrap messages. A request or a response consists
/// of a length, the handshake message, and an optional payload.</summary>
/// <param name="self">The machine's identity.</param>
/// <param name="state">The machine's bootstrap state.</param>
internal sealed class BootstrapResponder(PeerIdentity self, BootstrapState state)
{
    /// <summary>Responds to other initial members; null while this machine is not bootstrapping.</summary>
    public BootstrapProtocol? Formation { get; set; }

    /// <summary>Builds a probe request, which asks for a node's identity.</summary>
    public byte[] ProbeRequest() => Pack(HandshakeRules.CreateProbe(self), []);

    /// <summary>Builds this initial member's status report for another initial member.</summary>
    public byte[] StatusFor(string initialMember)
        => Pack(HandshakeRules.CreateBootstrapRequest(self, initialMember), BootstrapCodec.Encode(Formation!.StatusFor(initialMember)));

    /// <summary>Reads the identity of the node at an address from its response to a probe.</summary>
    public static ProbeResult ReadPeerInfo(string address, byte[]? response)
    {
        if (response is null)
        {
            return new ProbeResult(address, null, "no response in time");
        }

        try
        {
            return new ProbeResult(address, ProbeResponse.Parse(Welcome(response, out _)), "");
        }
        catch (HandshakeException exception)
        {
            return new ProbeResult(address, null, exception.Message);
        }
    }

    /// <summary>True for a probe request.</summary>
    public static bool IsProbe(byte[] request) => ProtobufMessages.TryParse<HandshakeRequest>(Unpack(request, out _)) is { Channel: HandshakeChannel.Probe };

    /// <summary>Parses another initial member's response; returns null if that member refused the handshake.</summary>
    public BootstrapStatus? ReadStatus(string initialMember, byte[] response)
    {
        try
        {
            HandshakeRules.CheckResponse(Welcome(response, out byte[] rest), HandshakeRules.CreateBootstrapRequest(self, initialMember));
            return BootstrapCodec.DecodeFrom(initialMember, rest);
        }
        catch (HandshakeException exception)
        {
            Formation?.RecordError(initialMember, exception.Message);
            return null;
        }
    }

    /// <summary>Builds the response to a request.</summary>
    /// <param name="request">The request.</param>
    /// <param name="member">The machine's identity as a member; null if it is not a member yet.</param>
    /// <param name="members">The configuration that the machine has applied, if it is a member.</param>
    /// <param name="nowMs">The machine's monotonic time.</param>
    /// <param name="take">Receives an initial member's message; returns false if handling the message ended the process.</param>
    public byte[]? Respond(byte[] request, PeerIdentity? member, Configuration? members, long nowMs, Func<BootstrapStatus, bool> take)
    {
        HandshakeRequest hello = ProtobufMessages.TryParse<HandshakeRequest>(Unpack(request, out byte[] rest))
            ?? throw new SimulationFailureException($"{self.Name} received a handshake request that it cannot read");
        HandshakeResponse welcome = HandshakeRules.Respond(hello, member ?? self, members, canBootstrap: Formation is not null);
        bool isProbe = hello.Channel == HandshakeChannel.Probe;
        if (isProbe && welcome.Refusal == HandshakeRefusal.None)
        {
            welcome = ProbeResponse.Create(state.RespondToProbe(hello.SenderName, hello.PeerAddress, nowMs), welcome.Version);
        }

        if (isProbe || welcome.Refusal != HandshakeRefusal.None)
        {
            return Pack(welcome, []);
        }

        BootstrapStatus status = BootstrapCodec.DecodeFrom(hello.SenderName, rest);
        return take(status) && Formation is { } formation ? Pack(welcome, BootstrapCodec.Encode(formation.ResponseTo(status))) : null;
    }

    private static HandshakeResponse Welcome(byte[] response, out byte[] rest)
        => ProtobufMessages.TryParse<HandshakeResponse>(Unpack(response, out rest)) ?? throw new HandshakeException("the response does not come from a node");

    private static byte[] Pack<T>(T handshake, byte[] rest)
        where T : class
    {
        byte[] head = ProtobufMessages.Encode(handshake);
        return [(byte)head.Length, (byte)(head.Length >> 8), .. head, .. rest];
    }

    private static byte[] Unpack(byte[] packed, out byte[] rest)
    {
        int length = packed[0] | (packed[1] << 8);
        int end = Math.Min(packed.Length, 2 + length);
        rest = packed[end..];
        return packed[2..end];
    }
}

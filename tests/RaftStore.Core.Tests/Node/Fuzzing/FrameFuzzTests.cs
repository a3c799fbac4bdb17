using System.Buffers.Binary;
using RaftStore.Node.Bootstrap;
using RaftStore.Node.Codec;
using RaftStore.Node.Tests.Codec;
using RaftStore.Raft.Protocol;

namespace RaftStore.Node.Tests.Fuzzing;

[Trait("Category", "Fuzz")]
public sealed class FrameFuzzTests
{
    [Fact]
    public void Frames_AnyBytes_AreDecodedOrRefused()
    {
        FrameDecoder decoder = FrameSamples.Decoder;
        Fuzzer
            .Of(
                11,
                FrameSamples.Frames(),
                bytes =>
                {
                    PeerChannel channel =
                        bytes.Length > 12 && FrameKinds.ChannelOf((FrameKind)bytes[12]) is { } home
                            ? home
                            : PeerChannel.Control;
                    return decoder.TryDecode(FrameSamples.From, channel, bytes, out Message? message)
                        ?? "decoded " + message!.GetType().Name;
                },
                Reseal
            )
            .Run(minPaths: 20);
    }

    [Fact]
    public void BootstrapMessages_AnyBytes_AreDecodedOrRefused()
    {
        BootstrapProtocol protocol = new("n1", FrameSamples.Members, null, () => 7);
        Fuzzer
            .Of(12, [BootstrapCodec.Encode(protocol.StatusFor("n2"))], bytes =>
                BootstrapCodec.TryDecode(bytes, out string? error) is null ? error! : "decoded"
            )
            .Run(minPaths: 3);
    }

    private static byte[] Reseal(byte[] frame)
    {
        if (frame.Length < PeerFrames.HeaderBytes)
        {
            return frame;
        }

        uint head = BinaryPrimitives.ReadUInt32LittleEndian(frame.AsSpan(4));
        FrameSamples.Reseal(frame, head >= PeerFrames.HeaderBytes && head <= frame.Length ? (int)head : frame.Length);
        return frame;
    }
}

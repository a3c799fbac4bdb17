using System.Buffers.Binary;
using RaftStore.Raft.Log;
using RaftStore.Raft.Membership;

namespace RaftStore.Raft.Tests.Fuzzing;

[Trait("Category", "Fuzz")]
public sealed class CodecFuzzTests
{
    [Fact]
    public void Configurations_AnyBytes_AreDecodedOrRefused()
    {
        Configuration joint = new([
            new Member(N1, "n1", "h1:1", "http://c1"),
            new Member(N2, "n2", "h2:2", ""),
            new Member(N3, "n3", "h3:3", ""),
        ]);
        Fuzzer
            .Of(
                1,
                [
                    ConfigurationCodec.Encode(joint),
                    ConfigurationCodec.Encode(new Configuration([new Member(new NodeId(7), "solo", "h:1", "")])),
                ],
                bytes => ConfigurationCodec.TryDecode(bytes) is { } configuration ? Again(configuration) : "refused"
            )
            .Run(minPaths: 2);
    }

    [Fact]
    public void Batches_AnyBytes_AreDecodedOrRefused()
    {
        byte[] sample = EntryBatch
            .Seal(new EntryId(5, 3), 1234, EntryKind.Command, [new byte[3], new byte[40], Array.Empty<byte>()])
            .Bytes.ToArray();
        Fuzzer
            .Of(
                2,
                [sample],
                bytes => EntryBatch.TryDecode(bytes, out string? error) is { } batch ? $"decoded {batch.Kind}" : error!,
                bytes =>
                {
                    if (bytes.Length > 4)
                    {
                        BinaryPrimitives.WriteUInt32LittleEndian(bytes, Crc32C.Compute(bytes.AsSpan(4)));
                    }

                    return bytes;
                }
            )
            .Run(minPaths: 2);
    }

    // A decoded configuration must work like any other.
    private static string Again(Configuration configuration)
    {
        Assert.NotNull(ConfigurationCodec.TryDecode(ConfigurationCodec.Encode(configuration)));
        return "decoded";
    }
}

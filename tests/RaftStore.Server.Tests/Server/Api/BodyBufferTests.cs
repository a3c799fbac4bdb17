using System.Buffers;
using RaftStore.Server.Api;

namespace RaftStore.Server.Tests.Api;

public sealed class BodyBufferTests
{
    [Theory]
    [InlineData(0, 7000)]
    [InlineData(7000, 7000)]
    [InlineData(7001, 7000)]
    [InlineData(131_072, 65_536)]
    [InlineData(300_000, 100_000)]
    [InlineData(300_001, 7000)]
    public void BodyBuffer_InPieces_HoldsTheWholeBody(int valueBytes, int pieceBytes)
    {
        byte[] value = new byte[valueBytes];
        new Random(3).NextBytes(value);
        using BodyBuffer buffer = new();
        foreach (byte[] piece in value.Chunk(pieceBytes).Append([]))
        {
            buffer.Append(new ReadOnlySequence<byte>(piece), buffer.Length + piece.Length);
        }

        Assert.True(buffer.Bytes.Span.SequenceEqual(value));
    }
}

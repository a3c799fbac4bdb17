using System.Buffers;
using RaftStore.Kv.Commands;
using RaftStore.Server.Middleware;

namespace RaftStore.Server.Tests.Middleware;

public sealed class BodyBufferTests
{
    [Theory]
    [InlineData(0, 7000)]
    [InlineData(7000, 7000)]
    [InlineData(7001, 7000)]
    [InlineData(131_072, 65_536)]
    [InlineData(300_000, 100_000)]
    [InlineData(300_001, 7000)]
    public void BodyBuffer_InPieces_MakesTheSameCommand(int valueBytes, int pieceBytes)
    {
        byte[] key = "key"u8.ToArray();
        byte[] value = new byte[valueBytes];
        new Random(3).NextBytes(value);
        using BodyBuffer buffer = new();
        buffer.Begin(PutCommand.HeaderBytes + key.Length);
        foreach (byte[] piece in value.Chunk(pieceBytes).Append([]))
        {
            buffer.Append(new ReadOnlySequence<byte>(piece), buffer.Length + piece.Length);
        }

        Assert.True(buffer.Bytes.Span.SequenceEqual(value));
        KvCondition condition = new(KvConditionKind.ModRevisionIs, 77);
        ZeroCopyPut put = new(buffer.WithPrefix, key, condition, wantsPrevious: true);
        Assert.Equal(PutCommand.Encode(key, value, condition, wantsPrevious: true), put.Encode().ToArray());
    }
}

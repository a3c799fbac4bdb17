using System.Buffers;
using System.IO.Pipelines;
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
        using RequestBodyBudget arriving = new(long.MaxValue, TimeProvider.System, static () => false);
        using BodyBuffer buffer = new(arriving);
        buffer.Begin(PutCommand.HeaderBytes + key.Length, PipeReader.Create(Stream.Null), client: null);
        int place = 0;
        for (; place + pieceBytes < value.Length; place += pieceBytes)
        {
            Assert.True(buffer.TryAppend(new ReadOnlySequence<byte>(value, place, pieceBytes), isLast: false));
            Assert.InRange(arriving.Bytes, place + pieceBytes, place + pieceBytes + 65_536);
        }

        Assert.True(buffer.TryAppend(new ReadOnlySequence<byte>(value, place, value.Length - place), isLast: true));
        Assert.Equal((value.Length, 0), (buffer.Length, arriving.Bytes));
        Assert.True(buffer.Bytes.Span.SequenceEqual(value));
        KvCondition condition = new(KvConditionKind.ModRevisionIs, 77);
        ZeroCopyPut put = new(buffer.WithPrefix, key, condition, wantsPrevious: true);
        Assert.Equal(PutCommand.Encode(key, value, condition, wantsPrevious: true), put.Encode().ToArray());
    }

    [Fact]
    public void BodyBuffer_NoMemory_RefusesAndFreesWhatItHad()
    {
        using RequestBodyBudget arriving = new(200_000, TimeProvider.System, static () => false);
        using BodyBuffer buffer = new(arriving);
        buffer.Begin(1, PipeReader.Create(Stream.Null), client: null);

        Assert.True(buffer.TryAppend(new ReadOnlySequence<byte>(new byte[60_000]), isLast: false));
        Assert.False(buffer.TryAppend(new ReadOnlySequence<byte>(new byte[600_000]), isLast: false));
        buffer.Dispose();
        Assert.Equal(0, arriving.Bytes);
    }
}

using RaftStore.Node.Codec;
using RaftStore.Node.Messages;

namespace RaftStore.Node.Tests.Codec;

public sealed class ProtobufMessagesTests
{
    [Theory]
    [InlineData("12FFFFFFFF07")]
    [InlineData("12FFFFFFFF0F")]
    [InlineData("0A0512")]
    [InlineData("08FFFFFFFFFFFFFFFFFFFF7F")]
    public void TryParse_ImpossibleLengths_AreRefusedWithoutAllocating(string bytes)
    {
        byte[] message = Convert.FromHexString(bytes);
        Assert.Null(ProtobufMessages.TryParse<MemberRecord>(message));
        long before = GC.GetAllocatedBytesForCurrentThread();
        Assert.Null(ProtobufMessages.TryParse<MemberRecord>(message));
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 64 << 10);
    }

    // Each byte opens a group inside the previous one. A recursive reader would run out of stack, which kills the
    // process.
    [Fact]
    public void TryParse_MillionNestedGroups_IsRefused()
    {
        byte[] message = new byte[1_000_000];
        message.AsSpan().Fill(0x7B);
        Assert.Null(ProtobufMessages.TryParse<AdminRequestRecord>(message));
    }
}

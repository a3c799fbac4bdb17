using RaftStore.Node.Snapshots;
using RaftStore.Raft;
using RaftStore.Raft.Protocol;
using RaftStore.Storage.Snapshots;

namespace RaftStore.Node.Tests.Snapshots;

public sealed class SnapshotSenderTests
{
    private const int Chunk = 100;

    [Fact]
    public void CanSend_WithoutResponses_StopsAtTheWindow()
    {
        SnapshotSender send = Make(1000);

        Assert.Equal([0L, 100, 200, 300], SendAll(send, nowMs: 0));
    }

    [Fact]
    public void Acknowledged_OneChunk_AllowsAnother()
    {
        SnapshotSender send = Make(1000);
        SendAll(send, 0);

        send.Acknowledged(100, isChecking: false, 10);

        Assert.Equal([400L], SendAll(send, 10));
    }

    [Fact]
    public void Acknowledged_FurtherThanWasSent_ContinuesThere()
    {
        SnapshotSender send = Make(1000);

        send.Acknowledged(700, isChecking: false, 0);

        Assert.Equal([700L, 800, 900], SendAll(send, 0));
    }

    [Fact]
    public void Tick_Silence_RepeatsTheLastByte()
    {
        SnapshotSender send = Make(1000);
        SendAll(send, 0);
        send.Acknowledged(200, isChecking: false, 10);
        SendAll(send, 10);

        List<long> asked = [];
        for (long now = 10; now < 1000; now += 10)
        {
            send.Tick(now);
            if (send.CanSend)
            {
                Assert.Equal((599L, 1), (send.NextOffset, send.NextBytes));
                asked.Add(now);
                send.Sent(1, now);
            }
        }

        Assert.Equal([210L, 610], asked);
    }

    [Fact]
    public void Tick_EverythingArrived_SendsNothingAgain()
    {
        SnapshotSender send = Make(1000);
        SendAll(send, 0);
        Ask(send, 500);

        send.Acknowledged(100, isChecking: false, 600);
        send.Acknowledged(200, isChecking: false, 700);
        send.Tick(700);

        Assert.Equal([400L, 500], SendAll(send, 700));
    }

    [Fact]
    public void Tick_NoProgress_SendsAgainFromThere()
    {
        SnapshotSender send = Make(1000);
        SendAll(send, 0);
        send.Acknowledged(100, isChecking: false, 10);

        // The second chunk was lost. Those after it are useless, and each gets a response.
        send.Acknowledged(100, isChecking: false, 20);
        send.Tick(20);
        Assert.Equal([100L, 200, 300, 400], SendAll(send, 20));
        send.Acknowledged(100, isChecking: false, 30);
        send.Tick(30);
        Assert.False(send.CanSend);

        Ask(send, 1000);
        send.Acknowledged(100, isChecking: false, 1010);
        send.Tick(1010);
        Assert.Equal([100L, 200, 300, 400], SendAll(send, 1010));
    }

    [Fact]
    public void Tick_FollowerLostTheFile_StartsAgain()
    {
        SnapshotSender send = Make(1000);
        SendAll(send, 0);
        send.Acknowledged(400, isChecking: false, 10);
        send.Acknowledged(0, isChecking: false, 20);
        Assert.Equal(400, send.NextOffset);

        send.Tick(30);

        Assert.Equal(0, send.NextOffset);
    }

    [Fact]
    public void Acknowledged_FileComplete_ProbesUntilInstalled()
    {
        SnapshotSender send = Make(350);
        Assert.Equal([0L, 100, 200, 300], SendAll(send, 0));
        send.Acknowledged(350, isChecking: true, 10);
        send.Acknowledged(350, isChecking: true, 20);
        send.Tick(30);
        Assert.False(send.IsInstalled);
        Assert.False(send.CanSend);

        Ask(send, 1000);
        send.Acknowledged(350, isChecking: false, 1010);
        Assert.True(send.IsInstalled);
    }

    [Fact]
    public void HasTimedOut_SilentOrStuckForLong_IsTrue()
    {
        SnapshotSender silent = Make(1000);
        Assert.False(silent.HasTimedOut(30_000));
        Assert.True(silent.HasTimedOut(30_001));

        SnapshotSender stuck = Make(1000);
        for (long now = 0; now <= 600_000; now += 1000)
        {
            stuck.Acknowledged(0, isChecking: false, now);
            Assert.False(stuck.HasTimedOut(now));
        }

        Assert.True(stuck.HasTimedOut(600_001));
    }

    // Defect: a follower with a full disk dropped what it had, and began again. That counted as progress, so it was
    // sent the same file forever.
    [Fact]
    public void Follower_StartsAgainAndAgain_EndsTheTransfer()
    {
        SnapshotSender send = Make(1000);
        long nowMs = 0;
        while (!send.HasTimedOut(nowMs))
        {
            Assert.True(nowMs < 700_000, "it is still being sent");
            nowMs += 1000;
            send.Resend(nowMs);
            send.Sent(send.NextBytes, nowMs);
            send.Acknowledged(100, isChecking: false, nowMs);
            Assert.False(send.MustRestart);
            send.Acknowledged(0, isChecking: false, nowMs);
            Assert.True(send.MustRestart);
        }

        Assert.InRange(nowMs, 600_000, 610_000);
    }

    [Fact]
    public void RateLimit_OverASecond_AllowsItsRate()
    {
        SnapshotRateLimiter rate = new(1_000_000);
        long sent = 0;
        for (long now = 0; now < 1000; now += 10)
        {
            while (rate.IsOpen(now))
            {
                rate.Spend(10_000, now);
                sent += 10_000;
            }
        }

        Assert.InRange(sent, 990_000, 1_080_000);
        Assert.InRange(rate.WaitMs(990), 1, 20);
        Assert.Equal(0, rate.WaitMs(5000));
    }

    // Defect: responses to probes were mistaken for losses, and the window was sent again and again, until nothing else
    // passed the link.
    [Theory]
    [InlineData(50, 110)]
    [InlineData(400, 110)]
    [InlineData(1000, 300)]
    public void SlowLink_WithoutLoss_CarriesTheFileOnce(int msPerChunk, int delayMs)
    {
        SnapshotSender send = Make(10_000);
        Queue<(long ArrivesMs, long Offset, int Bytes)> link = new();
        Queue<(long ArrivesMs, long Held)> responses = new();
        long held = 0;
        long sent = 0;
        long freeMs = 0;
        for (long nowMs = 0; held < 10_000; nowMs += 10)
        {
            Assert.True(nowMs < 1_000_000, "the follower never gets the file");
            while (link.TryPeek(out var chunk) && chunk.ArrivesMs <= nowMs)
            {
                link.Dequeue();
                held = chunk.Offset <= held ? Math.Max(held, chunk.Offset + chunk.Bytes) : held;
                responses.Enqueue((nowMs + delayMs, held));
            }

            while (responses.TryPeek(out var response) && response.ArrivesMs <= nowMs)
            {
                responses.Dequeue();
                send.Acknowledged(response.Held, isChecking: false, nowMs);
            }

            for (send.Tick(nowMs); send.CanSend; send.Sent(send.NextBytes, nowMs))
            {
                freeMs = Math.Max(freeMs, nowMs) + (msPerChunk * send.NextBytes / 100);
                link.Enqueue((freeMs + delayMs, send.NextOffset, send.NextBytes));
                sent += send.NextBytes;
            }
        }

        // The rest are requests of one byte.
        Assert.InRange(sent, 10_000, 10_500);
    }

    private static void Ask(SnapshotSender send, long nowMs)
    {
        send.Tick(nowMs);
        Assert.Equal(1, send.NextBytes);
        send.Sent(1, nowMs);
    }

    private static List<long> SendAll(SnapshotSender send, long nowMs)
    {
        List<long> offsets = [];
        while (send.CanSend)
        {
            offsets.Add(send.NextOffset);
            send.Sent(send.NextBytes, nowMs);
        }

        return offsets;
    }

    private static SnapshotSender Make(long lengthBytes)
    {
        SnapshotMetadata metadata = new(new EntryId(5, 2), 0, Codec.FrameSamples.Members, lengthBytes);
        return new SnapshotSender(N2, term: 3, new SnapshotFile(metadata, "file"), Chunk, nowMs: 0)
        {
            WindowChunks = 4,
        };
    }
}

using System.Buffers;
using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Logging.Abstractions;
using RaftStore.Node.Threads;
using RaftStore.Server.Connections;

namespace RaftStore.Server.Tests.Connections;

public sealed class NewStreamPacerTests
{
    private const int PrefaceBytes = 24;
    private const int FrameBytes = 10;

    /// <summary>The preface, and 50 HEADERS frames.</summary>
    private static readonly byte[] Burst =
    [
        .. new byte[PrefaceBytes],
        .. Enumerable
            .Range(0, 50)
            .SelectMany(stream => new byte[] { 0, 0, 1, 1, 5, 0, 0, 0, (byte)((2 * stream) + 1), 1 }),
    ];

    [Fact]
    public async Task Bursts_OnSeveralConnections_DivideTheNewStreams()
    {
        NewStreamPacer pacer = new(maxStreams: 12);
        PipeReader first = Connect(pacer);
        PipeReader second = Connect(pacer);

        Assert.Equal(PrefaceBytes + (12 * FrameBytes), await ReadAsync(first));
        Assert.Equal(PrefaceBytes + (6 * FrameBytes), await ReadAsync(second));
        Assert.Equal(6 * FrameBytes, await ReadAsync(first));
        await second.CompleteAsync();
        Assert.Equal(12 * FrameBytes, await ReadAsync(first));
    }

    // A stream that was counted after its handler had begun passed for a rejected one, and the end of its handler then
    // reset it.
    [Fact]
    public async Task Handlers_ThatBeginBeforeTheirReadIsConsumed_AreNotTakenForRejectedStreams()
    {
        RetainedStreams retained = new(memory: null!);
        PipeReader reader = Connect(new NewStreamPacer(maxStreams: 2), retained);

        ReadResult first = await reader.ReadAsync();
        retained.BeginHandler(stream: 1);
        reader.AdvanceTo(first.Buffer.GetPosition(PrefaceBytes + FrameBytes));
        ReadResult rest = await reader.ReadAsync();
        retained.BeginHandler(stream: 3);
        reader.AdvanceTo(rest.Buffer.End);

        Assert.Equal(FrameBytes, rest.Buffer.Length);
        Assert.Equal(0, retained.NewCount);
    }

    [Fact]
    public void LengthOfStreams_AfterAPartOfAFrameHeader_EndsAtAFrame()
    {
        for (int taken = 0; taken < PrefaceBytes + FrameBytes - 1; taken++)
        {
            Http2FrameRateLimiter frames = new(maxStreams: 100);
            frames.TryTake(new ReadOnlySequence<byte>(Burst[..taken]), sentBytes: 0, nowMs: 0);

            Assert.Equal(
                PrefaceBytes + (3 * FrameBytes) - taken,
                frames.LengthOfStreams(new ReadOnlySequence<byte>(Burst[taken..]), streams: 3)
            );
        }
    }

    private static Http2FrameCountingReader Connect(NewStreamPacer pacer, RetainedStreams? retained = null)
    {
        Transport transport = new(PipeReader.Create(new ReadOnlySequence<byte>(Burst)), new Pipe().Writer);
        DefaultConnectionContext connection = new() { Transport = transport };
        ClientPipeWriter output = new(
            connection,
            client: default!,
            meter: null,
            new ActiveClientCounter(),
            Supervisors.Strict(),
            NullLogger.Instance
        );
        Http2FrameRateLimiter frames = new(maxStreams: 100, retained);
        return new Http2FrameCountingReader(
            connection,
            transport,
            output,
            frames,
            retained ?? new RetainedStreams(output.Memory),
            pacer,
            NullLogger.Instance
        );
    }

    private static async Task<long> ReadAsync(PipeReader reader)
    {
        ReadResult read = await reader.ReadAsync();
        reader.AdvanceTo(read.Buffer.End);
        return read.Buffer.Length;
    }

    private sealed record Transport(PipeReader Input, PipeWriter Output) : IDuplexPipe;
}

using System.IO.Pipelines;
using Microsoft.Extensions.Time.Testing;
using RaftStore.Server.Connections;

namespace RaftStore.Server.Tests.Connections;

public sealed class LingeringCloseReaderTests
{
    private readonly Pipe _received = new(new PipeOptions(pauseWriterThreshold: 1, resumeWriterThreshold: 1));
    private readonly FakeTimeProvider _time = new();

    [Fact]
    public void Complete_NodeKeepsRunning_DoesNotWait() => Assert.True(CompleteAsync(isStopping: false).IsCompleted);

    [Fact]
    public async Task Complete_AtShutdown_DiscardsFramesUntilTheClientCloses()
    {
        Task completing = CompleteAsync(isStopping: true);

        FlushResult flushed = await _received.Writer.WriteAsync(Http2Frame.Cancel(1));
        Assert.False(flushed.IsCompleted);
        Assert.False(completing.IsCompleted);

        await _received.Writer.CompleteAsync();
        await completing.WaitAsync(Eventually.Deadline);
    }

    [Fact]
    public async Task Complete_ClientStaysOpen_GivesUpAfterTheLimit()
    {
        Task completing = CompleteAsync(isStopping: true);

        _time.Advance(LingeringCloseReader.MaxLinger);
        await completing.WaitAsync(Eventually.Deadline);

        Assert.True((await _received.Writer.WriteAsync(Http2Frame.Cancel(1))).IsCompleted);
    }

    private Task CompleteAsync(bool isStopping) =>
        new LingeringCloseReader(
            new Transport(_received.Reader, new Pipe().Writer),
            _time,
            new CancellationToken(isStopping)
        )
            .CompleteAsync()
            .AsTask();

    private sealed record Transport(PipeReader Input, PipeWriter Output) : IDuplexPipe;
}

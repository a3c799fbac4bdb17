using System.IO.Pipelines;
using RaftStore.Node.Threads;
using RaftStore.Server.Connections;

namespace RaftStore.Server.Tests.Connections;

public sealed class ClientPipeReaderTests
{
    [Fact]
    public void ReadAsync_EndlessRequests_MoveToAnotherThread()
    {
        Pipe pipe = new();
        ClientPipeReader input = new(pipe.Reader, new ActiveClientCounter());
        int reads = 0;
        int readsHere = 0;
        using ManualResetEventSlim done = new();
        new Thread(() => _ = ReadAllAsync()).Start();

        Assert.True(done.Wait(TimeSpan.FromMinutes(1)));

        // The pool may finish a read before this thread awaits it. The reads then move one round later.
        Assert.Equal(ClientPipeReader.ReadsAtOnce - 1, readsHere % ClientPipeReader.ReadsAtOnce);

        async Task ReadAllAsync()
        {
            int thread = Environment.CurrentManagedThreadId;
            for (; reads < 10 * ClientPipeReader.ReadsAtOnce; reads++)
            {
                await pipe.Writer.WriteAsync(new byte[2]);
                ReadResult result = await input.ReadAsync();
                input.AdvanceTo(result.Buffer.End);
                readsHere += Environment.CurrentManagedThreadId == thread ? 1 : 0;
            }

            done.Set();
        }
    }
}

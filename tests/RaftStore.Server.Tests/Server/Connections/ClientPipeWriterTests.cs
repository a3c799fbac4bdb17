using System.Buffers;
using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;
using RaftStore.Cluster.Overload;
using RaftStore.Node.Threads;
using RaftStore.Server.Connections;
using RaftStore.Server.Tests.Support;

namespace RaftStore.Server.Tests.Connections;

public sealed class ClientPipeWriterTests
{
    private readonly MemoryBudget _budget = Budgets.Create();

    [Fact]
    public async Task Response_Unread_IsChargedUntilRead()
    {
        const int BufferBytes = 1000;
        Pipe socket = new(new PipeOptions(pauseWriterThreshold: BufferBytes, resumeWriterThreshold: 1));
        PipeWriter output = Connect(socket.Writer).Transport.Output;
        await output.WriteAsync(new byte[BufferBytes - 1]);
        Assert.Equal(0, _budget.Transfers.UsedBytes);

        output.Write(new byte[1 << 20]);
        Task<FlushResult> waiting = output.FlushAsync().AsTask();
        Assert.InRange(_budget.Transfers.UsedBytes, 1 << 20, 2 << 20);

        socket.Reader.AdvanceTo((await socket.Reader.ReadAsync()).Buffer.End);
        await waiting;
        Assert.Equal(0, _budget.Transfers.UsedBytes);
    }

    [Theory]
    [InlineData(100, 1, 1)]
    [InlineData(5000, 2, 1)]
    [InlineData(100_000, 7, 2)]
    public async Task Response_OverTls_LeavesWholeInFewRecordsAndSends(int bytes, int records, int sends)
    {
        CountingStream wire = new();
        DefaultConnectionContext connection = Connect(PipeWriter.Create(wire));
        CountingStream tls = new(connection.Transport.Output);
        connection.Transport = new Transport(connection.Transport.Input, PipeWriter.Create(tls));
        TlsBatchingWriter.Attach(connection);
        byte[] response = new byte[bytes];
        new Random(1).NextBytes(response);

        for (int round = 1; round <= 2; round++)
        {
            connection.Transport.Output.Write(response);
            await connection.Transport.Output.FlushAsync();

            Assert.Equal((round * records, round * sends), (tls.Writes, wire.Flushes));
        }

        Assert.Equal([.. response, .. response], wire.ToArray());
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public async Task Responses_AloneOrTogether_ArriveInOrderBeforeTheConnectionEnds(int maxUnsent)
    {
        CountingStream wire = new();
        DefaultConnectionContext connection = Connect(PipeWriter.Create(wire));
        int unsent = 0;
        byte[] responses = new byte[1 << 20];
        new Random(1).NextBytes(responses);

        await CoalescingWriter.ServeAsync(
            connection,
            () => unsent,
            async coalescing =>
            {
                long writtenBytes = 0;
                foreach (byte[] response in responses.Chunk(777))
                {
                    unsent = 1 + (response[0] % maxUnsent);
                    await coalescing.Transport.Output.WriteAsync(response);
                    await coalescing.Transport.Output.FlushAsync();
                    writtenBytes += response.Length;
                    Assert.True(maxUnsent > 1 || wire.Length == writtenBytes, "a lone response has waited");
                }
            }
        );

        Assert.Equal(responses, wire.ToArray());
    }

    [Fact]
    public async Task Responses_ReadyDuringAWrite_ShareTheNextWrite()
    {
        // A write to this socket ends only when its bytes are read.
        Pipe socket = new(new PipeOptions(pauseWriterThreshold: 1, resumeWriterThreshold: 1));
        CountingStream wire = new(socket.Writer);
        DefaultConnectionContext connection = Connect(PipeWriter.Create(wire));

        await CoalescingWriter.ServeAsync(
            connection,
            () => 20,
            async coalescing =>
            {
                for (int i = 0; i < 20; i++)
                {
                    await coalescing.Transport.Output.WriteAsync(new byte[100]).AsTask().WaitAsync(Eventually.Deadline);
                }

                await socket.Reader.AsStream().ReadExactlyAsync(new byte[2000]);
            }
        );

        Assert.InRange(wire.Writes, 1, 2);
    }

    private DefaultConnectionContext Connect(PipeWriter socket)
    {
        DefaultConnectionContext connection = new() { Transport = new Transport(new Pipe().Reader, socket) };
        ConnectionMemory memory = new(_budget, Budgets.Account("client"));
        ClientPipeWriter.Attach(connection, memory, new ActiveClientCounter());
        return connection;
    }

    /// <summary>
    /// Counts calls. With a <paramref name="next"/> writer, it passes on and flushes each write, as TLS does with a
    /// record.
    /// </summary>
    private sealed class CountingStream(PipeWriter? next = null) : MemoryStream
    {
        public int Writes { get; private set; }

        public int Flushes { get; private set; }

        public override async ValueTask WriteAsync(
            ReadOnlyMemory<byte> buffer,
            CancellationToken cancellationToken = default
        )
        {
            Writes++;
            Write(buffer.Span);
            await (next?.WriteAsync(buffer, cancellationToken) ?? default);
        }

        public override Task FlushAsync(CancellationToken cancellationToken)
        {
            Flushes++;
            return Task.CompletedTask;
        }
    }

    private sealed record Transport(PipeReader Input, PipeWriter Output) : IDuplexPipe;
}

using System.Buffers;
using System.IO.Pipelines;
using System.Net;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using RaftStore.Cluster.Limits;
using RaftStore.Cluster.Settings;
using RaftStore.Node.Threads;
using RaftStore.Server.Connections;
using RaftStore.Server.Overload;
using RaftStore.Services.Limits;

namespace RaftStore.Server.Tests.Connections;

public sealed class ClientPipeWriterTests
{
    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(30);

    private readonly FakeTimeProvider _time = new();
    private readonly MemoryLimiter _unread;

    public ClientPipeWriterTests() =>
        (_unread = new(Supervisors.Strict(_time)) { ThresholdFactor = 1 }).Resize(8 * ConnectionMemory.StepBytes);

    [Fact]
    public async Task Response_Unread_HoldsAPermitUntilRead()
    {
        Client client = new(_unread, address: 1);
        for (int rounds = 0; rounds < 100; rounds++)
        {
            Assert.True(client.Write(Client.BufferBytes - 1).IsCompletedSuccessfully);
            Task<FlushResult> waiting = client.Write(1);
            Assert.False(waiting.IsCompleted);

            await client.ReadAllAsync();
            Assert.False((await waiting).IsCompleted);
        }

        Assert.False(client.IsClosed.IsCancellationRequested);
    }

    [Fact]
    public void Buffers_ThatOutliveTheirReservation_AreChargedThen()
    {
        Client client = new(_unread, address: 1);
        MemoryLimiter.Permit reservation = _unread.TryAcquire(client.Owner, 2 * ConnectionMemory.StepBytes)!;
        client.Owner.Memory.AddBuffer(ConnectionMemory.StepBytes);

        reservation.Dispose();

        Assert.Equal(ConnectionMemory.StepBytes, _unread.UsedBytes);
    }

    [Fact]
    public void Streams_InKestrelsPool_AreChargedUntilReusedOrExpired()
    {
        RetainedStreams retained = new(new Client(_unread, address: 1).Owner.Memory);
        int[] streams = [1, 3, 5];
        Array.ForEach(streams, retained.Open);
        foreach (int stream in streams)
        {
            retained.EndBody(stream, nowMs: 0);
            retained.BeginHandler(stream);
            retained.EndHandler(stream, ConnectionMemory.StepBytes, nowMs: 0);
        }

        Assert.Equal(2 * ConnectionMemory.StepBytes, _unread.UsedBytes);
        retained.Open(7);
        retained.Expire(nowMs: 4999);
        Assert.Equal(ConnectionMemory.StepBytes, _unread.UsedBytes);
        retained.Expire(nowMs: 5000);
        Assert.Equal(0, _unread.UsedBytes);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Response_WaitingForMemory_OutlastsItsTimeoutOnlyIfTheClientReads(bool reads)
    {
        Client client = new(_unread, address: 1);
        DefaultHttpContext context = new();
        context.Features.Set(client.Owner);
        MemoryLimiter responses = new(Supervisors.Strict(_time));
        responses.Resize(1000);
        using MemoryLimiter.Permit earlier = responses.TryAcquire(new object(), 1000)!;
        var waiting = responses.HoldAsync(context, 1000).AsTask();
        if (reads)
        {
            Task<FlushResult> sending = client.Write(ResponseMemoryLimiter.ChunkBytes);
            await client.ReadAllAsync();
            await sending;
        }

        _time.Advance(TimeSpan.FromSeconds(5));
        earlier.Dispose();

        Assert.Equal(reads, await waiting.WaitAsync(Deadline) is null);
    }

    [Fact]
    public async Task SendBuffers_OfOneClient_LeaveHalfThePermitsToOthers()
    {
        Client[] greedy = [.. Enumerable.Range(0, 5).Select(_ => new Client(_unread, address: 1))];
        Task<FlushResult>[] waiting = [.. greedy.Take(4).Select(client => client.Write(Client.BufferBytes))];
        Assert.All(waiting, flush => Assert.False(flush.IsCompleted));

        Assert.False(greedy[4].HasRoom());

        // Beyond the limit, a client that reads continues, and one that stalls is disconnected.
        Task<FlushResult> read = greedy[4].Write(Client.BufferBytes);
        await greedy[4].ReadAllAsync();
        await read;
        Assert.False(greedy[4].IsClosed.IsCancellationRequested);
        _time.Advance(TimeSpan.FromSeconds(0.5));
        Task<FlushResult> refused = greedy[4].Write(Client.BufferBytes);
        _time.Advance(TimeSpan.FromSeconds(4));
        TaskCompletionSource closed = new();
        using (greedy[4].IsClosed.Register(closed.SetResult))
        {
            await closed.Task.WaitAsync(Deadline);
        }

        Assert.False(refused.IsCompleted);

        Client modest = new(_unread, address: 2);
        Assert.True(modest.HasRoom());
        Assert.False(modest.Write(Client.BufferBytes).IsCompleted);
        Assert.False(modest.IsClosed.IsCancellationRequested);

        // A returned place is free for the next connection.
        await greedy[4].ReadAllAsync();
        await refused;
        await greedy[0].ReadAllAsync();
        await waiting[0];
        Assert.True(greedy[0].HasRoom());
    }

    [Fact]
    public void SendBuffers_OfOneAccountAtManyAddresses_AreOneShare()
    {
        Client[] greedy = [.. Enumerable.Range(1, 5).Select(address => new Client(_unread, (byte)address))];
        Array.ForEach(greedy, client => client.SendAs(account: 7));
        Assert.All(greedy[..4], client => Assert.False(client.Write(Client.BufferBytes).IsCompleted));

        greedy[4].SendAs(account: 0);
        Assert.False(greedy[4].HasRoom());
        Assert.True(new Client(_unread, address: 1).HasRoom());
    }

    [Fact]
    public async Task Response_BeyondTheOverdraft_EndsItsConnectionAtOnce()
    {
        Client greedy = new(_unread, address: 1);
        Assert.False(greedy.Write(6 * ConnectionMemory.StepBytes).IsCompleted);
        Assert.Equal(7 * ConnectionMemory.StepBytes, _unread.UsedBytes);
        Assert.True(new Client(_unread, address: 2).HasRoom());
        long usedBytes = _unread.UsedBytes;

        Client further = new(_unread, address: 1);
        Assert.False(further.Write((int)_unread.CapacityBytes).IsCompleted);

        Assert.Equal(usedBytes, _unread.UsedBytes);
        await Eventually.HoldsAsync("the connection is closed", () => further.IsClosed.IsCancellationRequested);
        Assert.False(greedy.IsClosed.IsCancellationRequested);
    }

    [Fact]
    public void Response_WithAReservation_IsNotChargedTwice()
    {
        MemoryLimiter responses = new(Supervisors.Strict(_time));
        responses.Resize(2 << 20);
        Client client = new(_unread, address: 1);
        using MemoryLimiter.Permit? reserved = responses.TryAcquire(client.Owner, 1 << 20);

        Assert.False(client.Write(1 << 20).IsCompleted);

        Assert.Equal(ConnectionMemory.StepBytes, _unread.UsedBytes);
    }

    [Fact]
    public void Overdraft_WithUnusedBytes_AdmitsNoWork()
    {
        Client client = new(_unread, address: 1);
        Assert.False(client.Write(6 * ConnectionMemory.StepBytes).IsCompleted);

        Assert.False(client.Owner.Memory.TryAddWork(1));
    }

    [Theory]
    [InlineData(100, 1, 1)]
    [InlineData(5000, 2, 1)]
    [InlineData(100_000, 7, 2)]
    public async Task Response_OverTls_LeavesWholeInFewRecordsAndSends(int bytes, int records, int sends)
    {
        CountingStream wire = new();
        DefaultConnectionContext connection = new()
        {
            Transport = new Transport(new Pipe().Reader, PipeWriter.Create(wire)),
        };
        ClientPipeWriter.Attach(connection, _unread, Client.NoLimits, new ActiveClientCounter(), NullLogger.Instance);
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
        DefaultConnectionContext connection = new()
        {
            Transport = new Transport(new Pipe().Reader, PipeWriter.Create(wire)),
        };
        ClientPipeWriter.Attach(connection, _unread, Client.NoLimits, new ActiveClientCounter(), NullLogger.Instance);
        ConnectionMemory memory = connection.Features.Get<ClientPipeWriter>()!.Memory;
        byte[] responses = new byte[1 << 20];
        new Random(1).NextBytes(responses);

        await CoalescingWriter.ServeAsync(connection, async coalescing =>
        {
            long writtenBytes = 0;
            foreach (byte[] response in responses.Chunk(777))
            {
                int unsent = 1 + (response[0] % maxUnsent);
                memory.AddUnsentResponses(unsent);
                await coalescing.Transport.Output.WriteAsync(response);
                await coalescing.Transport.Output.FlushAsync();
                memory.AddUnsentResponses(-unsent);
                writtenBytes += response.Length;
                Assert.True(maxUnsent > 1 || wire.Length == writtenBytes, "a lone response has waited");
            }
        });

        Assert.Equal(responses, wire.ToArray());
    }

    [Fact]
    public async Task Responses_ReadyDuringAWrite_ShareTheNextWrite()
    {
        // A write to this socket ends only when its bytes are read.
        Pipe socket = new(new PipeOptions(pauseWriterThreshold: 1, resumeWriterThreshold: 1));
        CountingStream wire = new(socket.Writer);
        DefaultConnectionContext connection = new()
        {
            Transport = new Transport(new Pipe().Reader, PipeWriter.Create(wire)),
        };
        ClientPipeWriter.Attach(connection, _unread, Client.NoLimits, new ActiveClientCounter(), NullLogger.Instance);
        connection.Features.Get<ClientPipeWriter>()!.Memory.AddUnsentResponses(20);

        await CoalescingWriter.ServeAsync(connection, async coalescing =>
        {
            for (int i = 0; i < 20; i++)
            {
                await coalescing.Transport.Output.WriteAsync(new byte[100]).AsTask().WaitAsync(Eventually.Deadline);
            }

            await socket.Reader.AsStream().ReadExactlyAsync(new byte[2000]);
        });

        Assert.InRange(wire.Writes, 1, 2);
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

    /// <summary>A connection whose other end reads only when told to.</summary>
    private sealed class Client
    {
        public const int BufferBytes = 1000;

        private readonly Pipe _responses = new(
            new PipeOptions(pauseWriterThreshold: BufferBytes, resumeWriterThreshold: 1)
        );
        private readonly PipeWriter _output;
        private readonly ClientPipeWriter? _feature;

        public static readonly ClientLimits NoLimits = new(
            new ServerSettings
            {
                Name = "",
                DataPath = "",
                Listen = [],
                PeerListen = "",
                InitialMembers = [],
                Advertise = "",
                PeerAdvertise = "",
            }
        );

        public Client(MemoryLimiter unread, byte address)
        {
            DefaultConnectionContext connection = new()
            {
                RemoteEndPoint = new IPEndPoint(new IPAddress([10, 0, 0, address]), 1),
                Transport = new Transport(new Pipe().Reader, _responses.Writer),
            };
            ClientPipeWriter.Attach(connection, unread, NoLimits, new ActiveClientCounter(), NullLogger.Instance);
            _output = connection.Transport.Output;
            _feature = connection.Features.Get<ClientPipeWriter>();
            IsClosed = connection.ConnectionClosed;
        }

        public CancellationToken IsClosed { get; }

        public ClientPipeWriter Owner => _feature!;

        public Task<FlushResult> Write(int bytes)
        {
            _output.GetSpan(bytes)[..bytes].Clear();
            _output.Advance(bytes);
            return _output.FlushAsync().AsTask();
        }

        public void SendAs(long account) => _feature!.NoteClient(new ClientId(account, null));

        public async Task ReadAllAsync() =>
            _responses.Reader.AdvanceTo((await _responses.Reader.ReadAsync()).Buffer.End);

        public bool HasRoom()
        {
            bool hasRoom = _feature!.Memory.TryAddWork(ConnectionMemory.StepBytes);
            if (hasRoom)
            {
                _feature.Memory.AddWork(-ConnectionMemory.StepBytes);
            }

            return hasRoom;
        }
    }

    private sealed record Transport(PipeReader Input, PipeWriter Output) : IDuplexPipe;
}

using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using RaftStore.Testing.Network;
using RaftStore.VersusEtcd;

namespace RaftStore.Cluster.Tests.Transport;

/// <summary>The relay with a delay, as the benchmark puts it between nodes.</summary>
public sealed class TcpRelayTests : IDisposable
{
    private static readonly TimeSpan Delay = TimeSpan.FromMilliseconds(50);

    private readonly TcpListener _target = new(IPAddress.Loopback, 0);
    private readonly TcpClient _caller = new();
    private readonly ResettableLink _link = new(new DelayedLink(Delay));
    private readonly TcpRelay _relay;
    private readonly CancellationTokenSource _deadline = new(TimeSpan.FromMinutes(2));

    public TcpRelayTests()
    {
        Requires.Unix("its delays call the C library");
        _target.Start();
        _relay = new(0, ((IPEndPoint)_target.LocalEndpoint).Port, _link);
        _caller.Connect(_relay.Address);
    }

    // Only a lower bound, which a slow machine cannot break.
    [Fact]
    public async Task Message_InEitherDirection_IsNeverEarly()
    {
        using TcpClient target = await _target.AcceptTcpClientAsync(_deadline.Token);
        foreach ((TcpClient from, TcpClient to) in new[] { (_caller, target), (target, _caller) })
        {
            long start = Stopwatch.GetTimestamp();
            await from.GetStream().WriteAsync(new byte[1], _deadline.Token);
            await to.GetStream().ReadExactlyAsync(new byte[1], _deadline.Token);

            Assert.InRange(Stopwatch.GetElapsedTime(start), Delay, TimeSpan.MaxValue);
        }
    }

    [Fact]
    public async Task Close_AfterMoreThanFitsTheQueue_ArrivesAfterAllData()
    {
        byte[] sent = new byte[5 << 20];
        new Random(1).NextBytes(sent);
        using TcpClient target = await _target.AcceptTcpClientAsync(_deadline.Token);
        using MemoryStream received = new();
        Task reading = target.GetStream().CopyToAsync(received, _deadline.Token);

        await _caller.GetStream().WriteAsync(sent, _deadline.Token);
        _caller.Client.Shutdown(SocketShutdown.Send);
        await reading;

        Assert.True(received.ToArray().AsSpan().SequenceEqual(sent));
    }

    [Fact]
    public async Task ResetAll_OpenConnection_EndsItWithAnError()
    {
        using TcpClient target = await _target.AcceptTcpClientAsync(_deadline.Token);
        await _caller.GetStream().WriteAsync(new byte[1], _deadline.Token);
        await target.GetStream().ReadExactlyAsync(new byte[1], _deadline.Token);

        _link.ResetAll();

        await Assert.ThrowsAsync<IOException>(() =>
            _caller.GetStream().ReadAsync(new byte[1], _deadline.Token).AsTask()
        );
    }

    public void Dispose()
    {
        _caller.Dispose();
        _relay.Dispose();
        _target.Dispose();
        _deadline.Dispose();
    }
}

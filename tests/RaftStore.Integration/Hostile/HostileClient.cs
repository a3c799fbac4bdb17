using System.Collections.Concurrent;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using System.Security.Authentication;
using Grpc.Core;

namespace RaftStore.Integration.Hostile;

/// <summary>A hostile account, with its own address on loopback.</summary>
internal sealed record HostileAccount(string Name, string Token, IPAddress Address)
{
    /// <summary>How often its steps succeeded ("ok"), and how often they failed with each error.</summary>
    public ConcurrentDictionary<string, int> Outcomes { get; } = [];

    public override string ToString() =>
        $"{Name}: {string.Join(", ", Outcomes.OrderByDescending(pair => pair.Value).Select(pair => $"{pair.Value} {pair.Key}"))}";
}

/// <summary>
/// One round of an attack on one node. It keeps what it opens until the round is over, and ignores refusals.
/// </summary>
internal sealed class HostileClient : IDisposable
{
    private readonly ConfinedCluster _cluster;
    private readonly int _node;
    private readonly ConcurrentQueue<IDisposable> _held = [];

    public HostileClient(ConfinedCluster cluster, int node, HostileAccount account, CancellationToken over)
    {
        (_cluster, _node, Account, Over) = (cluster, node, account, over);
        Api = cluster.Connect(node, account.Token, OpenSocketAsync, over);
    }

    public HostileAccount Account { get; }

    public AccountClient Api { get; }

    public CancellationToken Over { get; }

    public T Hold<T>(T resource)
        where T : IDisposable
    {
        _held.Enqueue(resource);
        return resource;
    }

    public async Task<Socket> OpenSocketAsync()
    {
        Socket socket = Hold(
            new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true }
        );
        socket.Bind(new IPEndPoint(Account.Address, 0));
        await socket.ConnectAsync(_cluster.EndpointOf(_node), Over);
        return socket;
    }

    public async Task<SslStream> OpenTlsAsync()
    {
        SslStream stream = Hold(new SslStream(new NetworkStream(await OpenSocketAsync())));
        await stream.AuthenticateAsClientAsync(_cluster.TlsOptions(), Over);
        return stream;
    }

    /// <summary>Runs a step this many times, or until the round is over.</summary>
    public Task RepeatAsync(int times, int atOnce, Func<int, Task> step) => Concurrently.RunAsync(atOnce, async first =>
        {
            for (long index = first; index < times && !Over.IsCancellationRequested; index += atOnce)
            {
                string outcome = await OutcomeOfAsync(step, (int)index);
                if (!Over.IsCancellationRequested)
                {
                    Account.Outcomes.AddOrUpdate(outcome, 1, (_, count) => count + 1);
                }

                if (outcome != "ok")
                {
                    // The clients share the machine with the nodes. Without a pause, they would mostly attack its
                    // scheduler.
                    await Eventually.PassAsync(TimeSpan.FromMilliseconds(50));
                }
            }
        });

    /// <summary>
    /// Makes the kernel drop every packet for the open connections, as if their machine had lost power.
    /// </summary>
    public unsafe void Vanish()
    {
        const int SocketLevel = 1,
            AttachFilter = 26;

        // A packet filter with the single instruction "return 0".
        long dropAll = 0x06;
        ReadOnlySpan<long> program = [1, (long)&dropAll];
        foreach (Socket socket in _held.OfType<Socket>().Where(socket => socket.Connected))
        {
            try
            {
                socket.SetRawSocketOption(SocketLevel, AttachFilter, MemoryMarshal.AsBytes(program));
            }
            catch (ObjectDisposedException)
            {
                // The node has just closed it.
            }
        }
    }

    public void Dispose()
    {
        Api.Dispose();
        while (_held.TryDequeue(out IDisposable? resource))
        {
            resource.Dispose();
        }
    }

    private static async Task<string> OutcomeOfAsync(Func<int, Task> step, int index)
    {
        try
        {
            await step(index);
            return "ok";
        }
        catch (RpcException refused)
        {
            return $"{refused.StatusCode}";
        }
        catch (HttpRequestException refused)
        {
            return refused.StatusCode?.ToString() ?? "disconnected";
        }
        catch (Exception failure)
            when (failure
                    is IOException
                        or SocketException
                        or AuthenticationException
                        or OperationCanceledException
                        or InvalidOperationException
            )
        {
            return "disconnected";
        }
    }
}

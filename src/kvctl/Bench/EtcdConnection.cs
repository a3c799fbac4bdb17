using System.Diagnostics;
using System.Net.Sockets;
using Grpc.Core;
using Grpc.Net.Client;

namespace RaftStore.Kvctl.Bench;

/// <summary>One gRPC connection to etcd, shared by several clients as in etcd's own benchmark.</summary>
internal sealed class EtcdConnection(IReadOnlyList<BenchClient> clients, Dialer dialer, BenchWindow window)
{
    private const int ClientsPerConnection = 20;

    private const int MaxConnections = 12;

    private const int PollPeriodMs = 20;

    /// <summary>The pause before an unreachable server is asked again.</summary>
    private static readonly TimeSpan RetryPause = TimeSpan.FromMilliseconds(100);

    private static readonly Marshaller<byte[]> Bytes = Marshallers.Create(message => message, message => message);
    private static readonly Method<byte[], byte[]> Put = new(MethodType.Unary, "etcdserverpb.KV", "Put", Bytes, Bytes);
    private static readonly Method<byte[], byte[]> Range = new(MethodType.Unary, "etcdserverpb.KV", "Range", Bytes, Bytes);

    /// <summary>How many connections the clients share: about one for every 20 clients, with the same number to each endpoint.</summary>
    public static int CountFor(int clients, int endpoints)
    {
        int toEach = 1 + ((clients - 1) / (ClientsPerConnection * endpoints));
        return Math.Min(clients, Math.Min(toEach * endpoints, MaxConnections));
    }

    /// <summary>Runs until every client is done, or until the time for the last answers is over.</summary>
    public void Run()
    {
        using var handler = new SocketsHttpHandler { UseProxy = false, ConnectCallback = (_, _) => Connect(), SslOptions = dialer.TlsOf(clients[0].Number) };
        using GrpcChannel channel = GrpcChannel.ForAddress(dialer.EndpointOf(clients[0].Number), new GrpcChannelOptions { HttpHandler = handler });
        using var giveUp = new CancellationTokenSource();
        CallInvoker etcd = channel.CreateCallInvoker();
        Task all = Task.WhenAll(clients.Select(client => Task.Run(() => DriveAsync(client, etcd, giveUp.Token))));
        while (!all.Wait(PollPeriodMs))
        {
            if (window.IsCancelled || Stopwatch.GetTimestamp() >= window.GiveUpAt)
            {
                giveUp.Cancel();
            }
        }
    }

    private static async Task DriveAsync(BenchClient client, CallInvoker etcd, CancellationToken giveUp)
    {
        var options = new CallOptions(cancellationToken: giveUp);
        while (client.Begin())
        {
            RequestTemplate request = client.Request;
            try
            {
                byte[] answer = await etcd.AsyncUnaryCall(request.IsWrite ? Put : Range, host: null, options, request.Bytes);
                if (request.IsWrite || EtcdMessages.HasKey(answer))
                {
                    client.Succeed();
                }
                else
                {
                    client.Fail("no such key");
                }
            }
            catch (RpcException e)
            {
                client.Fail(giveUp.IsCancellationRequested ? "no answer" : e.StatusCode.ToString());
                if (e.StatusCode == StatusCode.Unavailable)
                {
                    await Task.Delay(RetryPause, CancellationToken.None);
                }
            }
        }
    }

    private ValueTask<Stream> Connect()
    {
        Socket socket = dialer.Dial(clients[0].Number) ?? throw new SocketException((int)SocketError.ConnectionRefused);
        return ValueTask.FromResult<Stream>(new NetworkStream(socket, ownsSocket: true));
    }
}

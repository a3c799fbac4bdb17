using BenchmarkDotNet.Attributes;
using RaftStore.Benchmarks.Support;
using RaftStore.Etcd;
using RaftStore.Testing;

namespace RaftStore.Benchmarks;

/// <summary>
/// Whole gRPC calls to three servers in this process, without TLS. The allocations are the sum of all three.
/// </summary>
public class RequestBenchmarks
{
    private const int Nodes = 3;
    private const int CallsPerNode = 21;

    private RaftStoreTestCluster? _cluster;
    private RawGrpcCall[] _calls = [];

    [Params("put", "get", "stale get", "update")]
    public string Request { get; set; } = "";

    [GlobalSetup]
    public async Task Setup()
    {
        _cluster = await RaftStoreTestCluster.StartAsync(Nodes);
        using RawGrpcCall first = Open(_cluster.Nodes[0].Endpoint, "put");
        first.Send(1);
        first.Receive(1);
        _calls = [.. _cluster.Nodes.Select(node => Open(node.Endpoint, Request))];
    }

    [Benchmark(OperationsPerInvoke = Nodes * CallsPerNode)]
    public void Call()
    {
        Array.ForEach(_calls, call => call.Send(CallsPerNode));
        Array.ForEach(_calls, call => call.Receive(CallsPerNode));
    }

    [GlobalCleanup]
    public async Task Cleanup()
    {
        Array.ForEach(_calls, call => call.Dispose());
        await _cluster!.DisposeAsync();
    }

    private static RawGrpcCall Open(Uri node, string request)
    {
        byte[] key = Payloads.Key(1);
        return request switch
        {
            "put" => RawGrpcCall.Open(node, "Put", new PutRequest { Key = key, Value = Payloads.Bytes(256, 1) }),
            "update" => RawGrpcCall.Open(
                node,
                "Txn",
                new TxnRequest
                {
                    // Kubernetes' update, but with a comparison that holds every time.
                    Compare =
                    [
                        new Compare
                        {
                            Key = key,
                            Target = CompareTarget.Mod,
                            Result = CompareResult.Greater,
                            ModRevision = 1,
                        },
                    ],
                    Success =
                    [
                        new RequestOp
                        {
                            RequestPut = new PutRequest { Key = key, Value = Payloads.Bytes(2000, 1) },
                        },
                    ],
                    Failure = [new RequestOp { RequestRange = new RangeRequest { Key = key } }],
                }
            ),
            _ => RawGrpcCall.Open(node, "Range", new RangeRequest { Key = key, Serializable = request == "stale get" }),
        };
    }
}

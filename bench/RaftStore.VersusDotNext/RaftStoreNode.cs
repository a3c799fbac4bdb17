using System.Buffers.Binary;
using System.Diagnostics;
using Microsoft.Extensions.Logging.Abstractions;
using RaftStore.Cluster.Transport;
using RaftStore.Kv;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Reads;
using RaftStore.Node;
using RaftStore.Node.Bootstrap;
using RaftStore.Node.Handshakes;
using RaftStore.Node.Messages;
using RaftStore.Node.Recovery;
using RaftStore.Node.Runtime;
using RaftStore.Node.Supervision;
using RaftStore.Raft;
using RaftStore.Raft.Membership;
using RaftStore.Storage;
using RaftStore.Storage.Files;
using RaftStore.Storage.Wal;

namespace RaftStore.VersusDotNext;

/// <summary>One of our three nodes: the server's node and peer port, without HTTP.</summary>
internal sealed class RaftStoreNode : IContender
{
    private const int WriteTimeoutMs = 10_000;

    private readonly DataDirectory _directory;
    private readonly WriteAheadLog _log;
    private readonly Replica _replica;
    private readonly NodeRuntime _runtime;
    private readonly PeerTransport _transport;
    private readonly PeerAcceptor _reception;
    private readonly PeerListener _listener;

    public RaftStoreNode(IReadOnlyList<int> ports, int place, string path)
    {
        PosixFileSystem files = new();
        _directory = DataDirectory.Open(files, path);
        Configuration initialMembers = new(
            ports.Select((port, i) => new Member(new NodeId((uint)i + 1), $"n{i + 1}", $"127.0.0.1:{port}", ""))
        );
        Member member = initialMembers.Find(new NodeId((uint)place + 1))!;
        NodeIdentity identity = new(new ClusterId(42), member.Id, member.Name, BootstrapPhase.Formed, initialMembers);
        if (_directory.Identity is null)
        {
            _directory.WriteIdentity(identity);
        }

        RecoveredNode recovered = NodeRecovery.Recover(
            files,
            _directory,
            identity,
            new WalOptions(),
            NodeClock.SystemMs,
            Microseconds
        );
        _log = recovered.Log;
        PeerIdentity self = new(identity.Cluster, member.Id, member.Name, "", member.PeerAddress);
        PeerLimits limits = new() { SilenceTimeoutMs = 6000 };
        Supervisor supervisor = new(time: null, Fail, (_, failure) => Fail(failure));
        PeerSockets sockets = new(new PeerCounterCollector());
        _transport = new PeerTransport(
            self,
            () => initialMembers,
            other => [other.PeerAddress],
            limits,
            sockets,
            supervisor,
            NullLogger.Instance
        );
        NodeOptions options = new()
        {
            Cluster = identity.Cluster,
            Raft = new RaftOptions { Id = member.Id, Seed = (ulong)Random.Shared.NextInt64() },
        };
        _replica = new Replica(options, recovered.Start, _transport);
        _runtime = new NodeRuntime(_replica, recovered.Start.Log, supervisor);
        PeerInfo peerInfo = new()
        {
            Name = member.Name,
            Stage = NodeStage.Formed,
            Incarnation = 1,
            PeerAddress = member.PeerAddress,
        };
        _reception = new PeerAcceptor(self, (_, _) => peerInfo, limits, sockets, NullLogger.Instance);
        _listener = new PeerListener(member.PeerAddress, _reception, limits, sockets, supervisor, NullLogger.Instance);
    }

    public bool IsLeader => _replica.Status.Leader == _replica.Status.Id;

    public IReadOnlyCollection<long> Applied
    {
        get
        {
            using KvReader reader = _replica.OpenReader()!;
            return
            [
                .. reader
                    .Read(new RangeQuery(KvRange.From(default)))
                    .Items()
                    .Select(item => BinaryPrimitives.ReadInt64BigEndian(item.Key.Span)),
            ];
        }
    }

    public Task StartAsync()
    {
        _runtime.Start();
        _transport.Start(
            new PeerCallbacks(_replica.Receive, _replica.PeerConnected, _replica.PeerLost, _ => { }),
            _replica.Status.Configuration
        );
        _reception.Open(_transport);
        _listener.Start();
        return Task.CompletedTask;
    }

    public async Task WriteAsync(long number, CancellationToken stop)
    {
        byte[] key = new byte[sizeof(long)];
        BinaryPrimitives.WriteInt64BigEndian(key, number);
        ProposalOutcome outcome = await _replica.WriteAsync(
            PutCommand.Encode(key, new byte[256]),
            NodeClock.SystemMs + WriteTimeoutMs
        );
        if (outcome.Certainty != WriteCertainty.Applied)
        {
            throw new InvalidOperationException($"The write is {outcome.Certainty}.");
        }
    }

    public ValueTask DisposeAsync()
    {
        _listener.Dispose();
        _runtime.Stop(5000);
        _transport.Dispose();
        _runtime.Dispose();
        _log.Dispose();
        _directory.Dispose();
        return ValueTask.CompletedTask;
    }

    private static long Microseconds() => Stopwatch.GetTimestamp() / (Stopwatch.Frequency / 1_000_000);

    private static void Fail(Exception failure) => Environment.FailFast("A node of ours failed.", failure);
}

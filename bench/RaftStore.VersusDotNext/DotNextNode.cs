using System.Buffers;
using System.Buffers.Binary;
using System.Net;
using DotNext.Buffers;
using DotNext.IO;
using DotNext.Net.Cluster.Consensus.Raft;
using DotNext.Net.Cluster.Consensus.Raft.Membership;
using DotNext.Net.Cluster.Consensus.Raft.StateMachine;

namespace RaftStore.VersusDotNext;

/// <summary>One of three nodes of DotNext.Net.Cluster, over its TCP transport and its own write-ahead log.</summary>
internal sealed class DotNextNode : IContender
{
    private readonly Numbers _numbers;
    private readonly WriteAheadLog _log;
    private readonly RaftCluster _cluster;

    public DotNextNode(IReadOnlyList<int> ports, int place, string directory)
    {
        _numbers = new Numbers(Directory.CreateDirectory(Path.Combine(directory, "state")));
        _log = new WriteAheadLog(
            new WriteAheadLog.Options { Location = Path.Combine(directory, "log"), ChunkSize = 16 << 20 },
            _numbers
        );
        _cluster = new RaftCluster(
            new RaftCluster.TcpConfiguration(new IPEndPoint(IPAddress.Loopback, ports[place]))
            {
                ConfigurationStorage = new Members(ports),
                ColdStart = false,
                LowerElectionTimeout = 500,
                UpperElectionTimeout = 1000,
            }
        )
        {
            AuditTrail = _log,
        };
    }

    public bool IsLeader => _cluster.Leader is { IsRemote: false };

    public IReadOnlyCollection<long> Applied => _numbers.All;

    public async Task StartAsync()
    {
        await _log.InitializeAsync();
        await _cluster.StartAsync(CancellationToken.None);
    }

    public async Task WriteAsync(long number, CancellationToken stop)
    {
        byte[] value = new byte[256 + sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(value, number);
        await _cluster.ReplicateAsync(value, context: null, stop);
    }

    public async ValueTask DisposeAsync()
    {
        await _cluster.StopAsync(CancellationToken.None);
        await _cluster.DisposeAsync();
        await _log.DisposeAsync();
    }

    /// <summary>The members, by their ports on this machine.</summary>
    private sealed class Members : InMemoryClusterConfigurationStorage<EndPoint>
    {
        public Members(IEnumerable<int> ports)
        {
            Builder members = CreateInitialConfigurationBuilder();
            members.UnionWith(ports.Select(port => new IPEndPoint(IPAddress.Loopback, port)));
            members.Build();
        }

        protected override void Encode(EndPoint address, ref BufferWriterSlim<byte> output)
        {
            Span<byte> port = stackalloc byte[sizeof(int)];
            BinaryPrimitives.WriteInt32LittleEndian(port, ((IPEndPoint)address).Port);
            output.Write(port);
        }

        protected override EndPoint Decode(ref SequenceReader reader) =>
            new IPEndPoint(IPAddress.Loopback, reader.ReadLittleEndian<int>());
    }

    private sealed class Numbers(DirectoryInfo location) : SimpleStateMachine(location)
    {
        private readonly HashSet<long> _all = [];

        public IReadOnlyCollection<long> All
        {
            get
            {
                lock (_all)
                {
                    return [.. _all];
                }
            }
        }

        protected override ValueTask<bool> ApplyAsync(LogEntry entry, CancellationToken token)
        {
            if (
                entry.TryGetPayload(out ReadOnlySequence<byte> payload)
                && payload.Length >= sizeof(long)
                && !entry.IsConfiguration
            )
            {
                Span<byte> number = stackalloc byte[sizeof(long)];
                BuffersExtensions.CopyTo(payload.Slice(0, sizeof(long)), number);
                lock (_all)
                {
                    _all.Add(BinaryPrimitives.ReadInt64LittleEndian(number));
                }
            }

            return ValueTask.FromResult(false);
        }

        protected override ValueTask RestoreAsync(FileInfo snapshotFile, CancellationToken token) =>
            ValueTask.CompletedTask;

        protected override ValueTask PersistAsync(IAsyncBinaryWriter writer, CancellationToken token) =>
            ValueTask.CompletedTask;
    }
}

using System.Collections.Immutable;
using System.Text;
using RaftStore.Cluster.Hosting;
using RaftStore.Cluster.Settings;
using RaftStore.Daemon;
using RaftStore.Kv;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Reads;
using RaftStore.Node;

namespace RaftStore.Cluster.Tests.Hosting;

/// <summary>Node hosts in one process, on loopback, with real directories, logs and sockets.</summary>
internal sealed class HostCluster : IAsyncDisposable
{
    private readonly string _root = Directory.CreateTempSubdirectory("raftstore-hosts-").FullName;
    private readonly ImmutableArray<InitialMember> _initialMembers;
    private readonly SortedDictionary<string, TestHost> _hosts = new(StringComparer.Ordinal);
    private readonly SortedDictionary<string, (int ExitCode, string Line)> _ends = new(StringComparer.Ordinal);

    public HostCluster(int nodes)
    {
        int[] ports = [.. Enumerable.Range(0, nodes).Select(_ => Ports.Next())];
        _initialMembers =
        [
            .. Enumerable.Range(1, nodes).Select(i => new InitialMember($"n{i}", $"127.0.0.1:{ports[i - 1]}")),
        ];
    }

    public IEnumerable<string> Names => _initialMembers.Select(member => member.Name);

    public LocalNode this[string name] => _hosts[name].Host.Node;

    public string PathOf(string name) => Path.Combine(_root, name);

    public string PeerAddressOf(string name) => _initialMembers.Single(member => member.Name == name).PeerAddress;

    /// <summary>How a node's process would have ended, or null if it would still be running.</summary>
    public (int ExitCode, string Line)? EndOf(string name)
    {
        lock (_ends)
        {
            return _ends.TryGetValue(name, out (int ExitCode, string Line) end) ? end : null;
        }
    }

    public ServerSettings SettingsOf(string name) =>
        new()
        {
            Name = name,
            DataPath = PathOf(name),
            Listen = [$"http://127.0.0.1:1/{name}"],
            PeerListen = PeerAddressOf(name),
            InitialMembers = _initialMembers,
            Advertise = $"http://clients-of-{name}",
            PeerAdvertise = PeerAddressOf(name),
            HeartbeatMs = 50,
            MinElectionTimeoutMs = 300,
            MaxElectionTimeoutMs = 600,
        };

    public Task StartAsync(string name) => StartAsync(SettingsOf(name));

    public async Task StartAsync(ServerSettings settings)
    {
        TestHost host = new(settings, loggers: null, failure =>
            End(NodeFailure.From(failure).ExitCode, NodeFailure.From(failure).Line)
        );
        host.Host.Node.Stopping.Register(() => End(0, "removed"));
        lock (_ends)
        {
            _ends.Remove(settings.Name);
        }

        _hosts[settings.Name] = host;
        await host.StartAsync();

        void End(int exitCode, string line)
        {
            lock (_ends)
            {
                _ends.TryAdd(settings.Name, (exitCode, line));
            }
        }
    }

    public async Task StartAllAsync()
    {
        foreach (string name in Names)
        {
            await StartAsync(name);
        }
    }

    public async Task StopAsync(string name)
    {
        await _hosts[name].DisposeAsync();
        _hosts.Remove(name);
    }

    public void AwaitLeader() =>
        Eventually.True(
            () =>
                _hosts.Keys.All(name => this[name].Replica is { } replica && !replica.Status.Leader.IsNone)
                && _hosts.Keys.Select(name => this[name].Replica!.Status.Leader).Distinct().Count() == 1,
            $"all of {string.Join(',', _hosts.Keys)} know one leader; "
                + $"{string.Join("; ", _hosts.Keys.Select(name => $"{name}: {this[name].Phase} {this[name].State.Obstacle} {EndOf(name)}"))}"
        );

    /// <summary>
    /// Writes through a node, and retries until it is applied: writing a value twice does no harm here.
    /// </summary>
    public async Task PutAsync(string name, string key, string value)
    {
        byte[] command = PutCommand.Encode(Encoding.UTF8.GetBytes(key), Encoding.UTF8.GetBytes(value));
        long deadlineMs = NodeClock.SystemMs + 30_000;
        ProposalOutcome outcome;
        do
        {
            outcome = await this[name].Replica!.WriteAsync(command, NodeClock.SystemMs + 5000);
        } while (outcome.Certainty != WriteCertainty.Applied && NodeClock.SystemMs < deadlineMs);
        Assert.Equal(WriteCertainty.Applied, outcome.Certainty);
    }

    public async Task<string?> GetAsync(string name, string key)
    {
        Node.Runtime.Replica replica = this[name].Replica!;
        long deadlineMs = NodeClock.SystemMs + 30_000;
        RefusalReason refusal;
        do
        {
            refusal = await replica.ConfirmReadAsync(NodeClock.SystemMs + 5000);
        } while (refusal != RefusalReason.None && NodeClock.SystemMs < deadlineMs);
        Assert.Equal(RefusalReason.None, refusal);
        KvView view = replica.View!;
        return view.TryGet(Encoding.UTF8.GetBytes(key), view.Revision, out StoredItem item)
            ? Encoding.UTF8.GetString(item.Value.Span)
            : null;
    }

    public async ValueTask DisposeAsync()
    {
        foreach (TestHost host in _hosts.Values)
        {
            await host.DisposeAsync();
        }

        Directory.Delete(_root, recursive: true);
    }
}

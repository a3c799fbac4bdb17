using System.Diagnostics;
using RaftStore.Verification.Operations;

namespace RaftStore.Kvctl.Check;

/// <summary>
/// One client of a check. Sends one request at a time to a random node, and records the responses. Not thread-safe.
/// </summary>
/// <remarks>
/// It uses two kinds of keys. A register is one of a few keys that all clients write again and again. A member is a key
/// that is created only once. Members are grouped into shards: prefixes that one list request reads.
/// </remarks>
internal sealed class CheckWorker(CheckRunOptions options, CheckContext load, int number)
{
    private readonly Random _random = new(unchecked((options.Seed * 1_000_003) + number));

    /// <summary>For each register, the mod revision that this client saw last. Conditional writes expect it.</summary>
    private readonly long[] _seenRevisions = new long[options.Keys];

    private long _newestRevision;
    private int _written;

    /// <summary>The requests of this client and their responses.</summary>
    public List<Operation> History { get; } = [];

    public async Task RunAsync(CancellationToken stop)
    {
        while (!stop.IsCancellationRequested && await load.TakeTurnAsync(stop))
        {
            NodeConnection? node = PickNode();
            if (node is null)
            {
                await CheckContext.DelayAsync(TimeSpan.FromMilliseconds(10), stop);
                continue;
            }

            int key = _random.Next(options.Keys);

            // A request in flight is not cancelled when the run stops, because that would make its outcome unknown.
            Operation ended = await node.RunAsync(NextOperation(key), CancellationToken.None);
            Record(ended, key);
            if (ended.Outcome != OperationOutcome.Ok)
            {
                // A node without a leader rejects requests at once, so retrying in a tight loop would waste CPU time.
                await CheckContext.DelayAsync(TimeSpan.FromMilliseconds(5), stop);
            }
        }
    }

    /// <summary>Reads a key from a node. Returns false if there was no response.</summary>
    public async Task<bool> ReadAsync(NodeConnection node, int key, CancellationToken stop)
    {
        Operation ended = await node.RunAsync(NewOperation(OperationKind.Get, load.RegisterKey(key)), stop);
        Record(ended, key);
        return ended.Outcome == OperationOutcome.Ok;
    }

    private void Record(Operation ended, int key)
    {
        History.Add(ended);
        load.Count(ended);
        if (ended.Outcome != OperationOutcome.Ok)
        {
            return;
        }

        _newestRevision = Math.Max(_newestRevision, ended.Revision);

        // Remember the register's current mod revision. A put that applied has just set it. Other responses report it,
        // or leave it at -1, which counts as absent.
        if (ended.Key == load.RegisterKey(key) && ended.AtRevision < 0)
        {
            long seen = ended.Kind == OperationKind.Put && ended.Changed ? ended.Revision : ended.ModRevision;
            _seenRevisions[key] = Math.Max(0, seen);
        }
    }

    /// <summary>
    /// The node for the next request; null if all are busy or backing off. No node gets more than its share of the
    /// clients, so that a hanging node does not block all clients.
    /// </summary>
    private NodeConnection? PickNode()
    {
        IReadOnlyList<NodeConnection> nodes = load.Nodes;
        int share = (options.Clients / nodes.Count) + 1;
        int first = _random.Next(nodes.Count);
        for (int i = 0; i < nodes.Count; i++)
        {
            NodeConnection node = nodes[(first + i) % nodes.Count];
            if (node.InFlight < share && node.BackoffUntilUs <= load.NowUs)
            {
                return node;
            }
        }

        return null;
    }

    private Operation NextOperation(int key)
    {
        Operation put = NewOperation(OperationKind.Put, load.RegisterKey(key)) with { Value = NextValue() };

        // The bounds are cumulative percentages: 30 % puts, 32 % gets, and so on.
        return _random.Next(100) switch
        {
            < 30 => put,
            < 62 => NewOperation(OperationKind.Get, load.RegisterKey(key)),
            < 72 => put with { Condition = Precondition.IfRevision(_seenRevisions[key]) },
            < 75 => put with { Condition = Precondition.IfAbsent },
            < 77 => put with { Condition = Precondition.IfExists },
            < 81 => NewOperation(OperationKind.Delete, load.RegisterKey(key)),
            < 83 => NewOperation(OperationKind.Delete, load.RegisterKey(key)) with
            {
                Condition = Precondition.IfRevision(Math.Max(1, _seenRevisions[key])),
            },
            < 85 => NewOperation(OperationKind.Get, load.RegisterKey(key)) with { AtRevision = PastRevision() },
            < 88 => NewOperation(OperationKind.Range, load.RegisterKey(0)) with { End = load.RegistersEnd },
            < 89 => NewOperation(OperationKind.Range, load.RegisterKey(0)) with
            {
                End = load.RegistersEnd,
                AtRevision = PastRevision(),
            },
            < 96 => NewOperation(OperationKind.Put, load.NextMember()) with
            {
                Value = NextValue(),
                Condition = Precondition.IfAbsent,
            },
            < 97 => NewOperation(OperationKind.Delete, load.RecentMember(_random)),
            _ => ListShard(load.RecentShard(_random)),
        };
    }

    /// <summary>
    /// Lists the keys of a shard. The shard's prefix ends in a slash, so the range ends at '0', the next ASCII
    /// character.
    /// </summary>
    private Operation ListShard(string shard) =>
        NewOperation(OperationKind.Range, shard) with
        {
            End = shard[..^1] + "0",
        };

    /// <summary>
    /// An operation that is yet to be sent. Its time and outcome are placeholders, which
    /// <see cref="NodeConnection.RunAsync"/> corrects.
    /// </summary>
    private Operation NewOperation(OperationKind kind, string key) =>
        new()
        {
            Client = number,
            Kind = kind,
            Key = key,
            InvokedAt = 0,
            Outcome = OperationOutcome.Ok,
        };

    private string NextValue() => $"c{number}.{++_written}";

    /// <summary>Picks a recent revision, because older history may be compacted.</summary>
    private long PastRevision() => _random.NextInt64(Math.Max(0, _newestRevision - 500), _newestRevision + 1);
}

/// <summary>The state that the clients of a check share. Thread-safe.</summary>
internal sealed class CheckContext(CheckRunOptions options, IReadOnlyList<NodeConnection> nodes, Stopwatch clock)
{
    /// <summary>
    /// The number of keys in a shard. A shard is a prefix that one list request reads, and whose keys are each created
    /// only once.
    /// </summary>
    private const int ShardSize = 50;

    private readonly string[] _registers =
    [
        .. Enumerable.Range(0, options.Keys).Select(key => $"{options.Prefix}r/{key:000000}"),
    ];
    private int _members;

    /// <summary>
    /// How many turns the clients have taken. Each request needs one; see <see cref="TakeTurnAsync"/>.
    /// </summary>
    private long _turns;

    private long _done;
    private long _notApplied;
    private long _unknown;

    public IReadOnlyList<NodeConnection> Nodes => nodes;

    public long NowUs => NodeConnection.NowUs(clock);

    /// <summary>The exclusive end of the range of keys that are written repeatedly (the registers).</summary>
    public string RegistersEnd { get; } = options.Prefix + "r0";

    /// <summary>
    /// True once the history has <see cref="CheckRunOptions.MaxOperations"/> operations. The clients stop sending
    /// requests when the history is full.
    /// </summary>
    public bool IsFull => Volatile.Read(ref _turns) > options.MaxOperations;

    /// <summary>
    /// Called when <see cref="IsFull"/> becomes true. A full history may trigger the callback more than once.
    /// </summary>
    public Action? OnFull { get; set; }

    /// <summary>The number of successful operations so far.</summary>
    public long Done => Volatile.Read(ref _done);

    public long NotApplied => Volatile.Read(ref _notApplied);

    public long Unknown => Volatile.Read(ref _unknown);

    /// <summary>How many keys the clients have tried to create in all shards together.</summary>
    public int Members => Volatile.Read(ref _members);

    /// <summary>Waits. Returns early, without an exception, if <c>stop</c> is cancelled.</summary>
    public static async Task DelayAsync(TimeSpan time, CancellationToken stop)
    {
        try
        {
            await Task.Delay(time, stop);
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            return;
        }
    }

    /// <summary>The prefix of the keys of a shard.</summary>
    public string Shard(int shard) => $"{options.Prefix}s/{shard:000000}/";

    public string RegisterKey(int key) => _registers[key];

    /// <summary>Waits until the next operation may be sent.</summary>
    /// <returns>False if the client must stop sending operations.</returns>
    public async ValueTask<bool> TakeTurnAsync(CancellationToken stop)
    {
        long turn = Interlocked.Increment(ref _turns);
        if (options.Rate > 0)
        {
            long dueUs = turn * CheckRun.UnitsPerSecond / options.Rate;
            long earlyUs = dueUs - NowUs;
            if (earlyUs > 0)
            {
                await DelayAsync(TimeSpan.FromMicroseconds(earlyUs), stop);
            }
        }

        if (turn > options.MaxOperations)
        {
            OnFull?.Invoke();
        }

        return turn <= options.MaxOperations && !stop.IsCancellationRequested;
    }

    /// <summary>A member key that no client has used yet.</summary>
    public string NextMember() => Member(Interlocked.Increment(ref _members) - 1);

    /// <summary>A random key among the newest members, from at most two shards' worth of them.</summary>
    public string RecentMember(Random random) => Member(Math.Max(0, Members - 1 - random.Next(2 * ShardSize)));

    /// <summary>The prefix of the newest shard, or of the one before it.</summary>
    public string RecentShard(Random random) => Shard(Math.Max(0, (Members / ShardSize) - random.Next(2)));

    public void Count(Operation ended)
    {
        switch (ended.Outcome)
        {
            case OperationOutcome.Ok:
                Interlocked.Increment(ref _done);
                break;
            case OperationOutcome.Unknown:
                Interlocked.Increment(ref _unknown);
                break;
            default:
                Interlocked.Increment(ref _notApplied);
                break;
        }
    }

    private string Member(int number) => $"{Shard(number / ShardSize)}{number:0000000}";
}

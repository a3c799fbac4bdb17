using RaftStore.Verification.Operations;

namespace RaftStore.Verification.Tests.Support;

/// <summary>The parameters of a simulated history.</summary>
/// <param name="Clients">The number of clients, each with one request at a time.</param>
/// <param name="Keys">The number of keys.</param>
/// <param name="Operations">The number of operations.</param>
/// <param name="UnknownShare">How many writes in a thousand lose their response.</param>
/// <param name="TellsRevisions">Whether responses contain revisions.</param>
/// <param name="RevisionStep">
/// The distance between revisions; above 1 there is room for the revisions of unknown writes anywhere.
/// </param>
internal sealed record SimulatedLoad(
    int Clients,
    int Keys,
    int Operations,
    int UnknownShare,
    bool TellsRevisions,
    int RevisionStep = 1
)
{
    /// <summary>Whether to include ranges and reads of the past.</summary>
    public bool HasRanges { get; init; }

    /// <summary>Maximum duration of a request.</summary>
    public int MaxLatency { get; init; } = 1000;
}

/// <summary>
/// A correct store with real concurrency. Requests overlap, and each takes effect at a random moment between its start
/// and its end. Requests with an unknown outcome take effect at some later moment, or never.
/// </summary>
internal sealed class SimulatedStore(SimulatedLoad load, Random random)
{
    private readonly SortedDictionary<string, (string Value, long Revision)> _content = new(StringComparer.Ordinal);
    private readonly Dictionary<string, long> _lastRevisionOfKey = [];
    private readonly PriorityQueue<Action, (long Time, int Tie)> _events = new();
    private readonly List<Operation> _history = [];
    private long _revision;
    private long _now;
    private int _sent;

    /// <summary>Creates a linearizable history.</summary>
    public static List<Operation> Draw(SimulatedLoad load, Random random) => new SimulatedStore(load, random).Run();

    private List<Operation> Run()
    {
        for (int client = 1; client <= load.Clients; client++)
        {
            int number = client;
            At(random.Next(10), () => Send(number));
        }

        while (_events.TryDequeue(out Action? next, out (long Time, int Tie) when))
        {
            _now = when.Time;
            next();
        }

        return _history;
    }

    private void At(long delay, Action action) => _events.Enqueue(action, (_now + delay, random.Next()));

    private void Send(int client)
    {
        if (_sent == load.Operations)
        {
            return;
        }

        _sent++;
        Operation request = DrawRequest(client);
        // Nobody checks whether an unknown range deletion affects all of its keys at once, so none is generated.
        bool isUnknown = request.IsWrite && !request.IsRange && random.Next(1000) < load.UnknownShare;
        Operation? response = null;
        int toEffect = random.Next(load.MaxLatency / 2);
        int toResponse = toEffect + 1 + random.Next(load.MaxLatency / 2);
        if (!isUnknown || random.Next(2) == 0)
        {
            At(isUnknown ? random.Next(load.MaxLatency * 5) : toEffect, () => response = Apply(request));
        }

        At(toResponse, () =>
        {
            _history.Add(
                isUnknown ? request with { Outcome = OperationOutcome.Unknown } : response! with { CompletedAt = _now }
            );
            At(1 + random.Next(3), () => Send(client));
        });
    }

    private Operation DrawRequest(int client)
    {
        string key = $"k{random.Next(load.Keys):00}";
        Operation blank = new()
        {
            Client = client,
            Kind = OperationKind.Get,
            Key = key,
            InvokedAt = _now,
            Outcome = OperationOutcome.Ok,
        };
        Operation put = blank with { Kind = OperationKind.Put, Value = $"v{_sent}" };
        return random.Next(load.HasRanges ? 24 : 20) switch
        {
            < 7 => put,
            7 => put with { Condition = Precondition.IfAbsent },
            8 => put with { Condition = Precondition.IfExists },
            < 11 when load.TellsRevisions => put with
            {
                Condition = Precondition.IfRevision(_lastRevisionOfKey.GetValueOrDefault(key)),
            },
            11 => blank with { Kind = OperationKind.Delete },
            20 => blank with { Kind = OperationKind.DeleteRange, Key = "k00", End = random.Next(2) == 0 ? null : key },
            21 => blank with { Kind = OperationKind.Range, AtRevision = random.NextInt64(_revision + 1) },
            22 => blank with { Kind = OperationKind.Range, Key = "k00" },
            _ => blank,
        };
    }

    private Operation Apply(Operation request)
    {
        bool exists = _content.TryGetValue(request.Key, out (string Value, long Revision) held);
        if (!request.IsWrite)
        {
            request = Told(request, _revision);
            return request.Kind == OperationKind.Range
                ? ApplyRange(request)
                : request with
                {
                    Value = exists ? held.Value : null,
                    ModRevision =
                        !exists ? 0
                        : load.TellsRevisions ? held.Revision
                        : -1,
                };
        }

        bool holds = request.Condition switch
        {
            { IsAbsent: true } => !exists,
            { IsExists: true } => exists,
            { IsRevision: true } condition => exists && held.Revision == condition.Revision,
            _ => true,
        };
        string[] deleted = request.Kind == OperationKind.Put ? [] : [.. _content.Keys.Where(request.Covers)];
        if (!holds || (request.Kind != OperationKind.Put && deleted.Length == 0))
        {
            return Told(request, _revision) with
            {
                ModRevision =
                    holds ? -1
                    : !exists ? 0
                    : load.TellsRevisions ? held.Revision
                    : -1,
            };
        }

        _revision += load.RevisionStep;
        if (request.Kind == OperationKind.Put)
        {
            _content[request.Key] = (request.Value!, _revision);
            _lastRevisionOfKey[request.Key] = _revision;
        }

        Array.ForEach(deleted, key => _content.Remove(key));
        return Told(request, _revision) with { Changed = true };
    }

    /// <summary>The store keeps no past: it serves every request from its current state.</summary>
    private Operation ApplyRange(Operation request) =>
        request with
        {
            AtRevision = request.AtRevision >= 0 ? _revision : -1,
            Items =
            [
                .. _content
                    .Where(pair => request.Covers(pair.Key))
                    .Select(pair => new RangeReadItem(pair.Key, pair.Value.Value, pair.Value.Revision)),
            ],
        };

    private Operation Told(Operation request, long revision) =>
        load.TellsRevisions ? request with { Revision = revision } : request;
}

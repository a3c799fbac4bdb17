using RaftStore.Kv.Commands;
using RaftStore.Kv.Tables;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Model;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Clients;

/// <summary>
/// Generates requests for leases, locks, fences, retried writes and transactions, and checks the responses. There is
/// one lock, and each client has at most one lease and one claim. No other workload uses this workload's keys.
/// </summary>
internal sealed class CoordinationWorkload(SimulatedWorld world)
{
    private const string Lock = ModelStore.LockName;

    /// <summary>The fraction by which clock drift may shorten a lease, as measured by a perfect clock.</summary>
    private const double MaxClockError = 0.5;

    private readonly Dictionary<int, Client> _clients = [];
    private readonly List<(string Id, byte[] Command)> _once = [];
    private readonly Dictionary<string, (KvStatus, long, long)> _firstResults = [];
    private readonly RandomStream _random = new(world.Seed, "coordination");
    private long _fencedWith;
    private long _ids;

    /// <summary>
    /// Only some seeds nest transactions. The seeds of the regression tests must not nest transactions, because nesting
    /// would change their runs.
    /// </summary>
    private bool NestsTransactions => world.Seed % 14 == 9;

    /// <summary>Likewise, only some seeds send large, guarded transactions.</summary>
    private bool ReleasesKeys => world.Seed % 14 == 11;

    /// <summary>Draws a client's next request.</summary>
    public SimulatedRequest Draw(int number)
    {
        if (!_clients.TryGetValue(number, out Client? client))
        {
            _clients.Add(number, client = new Client());
        }

        client.SentUs = world.Events.NowUs;
        client.FencedBefore = _fencedWith;
        byte[] key = Encoding.ASCII.GetBytes($"own{number}");
        return _random.Below(10) switch
        {
            < 4 => client.Lease == 0
                ? Request("grant", new GrantLeaseCommand(0, client.TtlMs = _random.Between(1000, 4000)).Encode())
                : _random.Below(4) switch
                {
                    0 => Request("revoke", new RevokeLeaseCommand(client.Lease).Encode()),
                    1 => Request("put", PutCommand.Encode(key, "held"u8, lease: LeaseBinding.Of(client.Lease))),
                    _ => Request("renew", new RenewLeasesCommand([client.Lease]).Encode()),
                },
            < 7 => client.Token == 0
                ? Request("lock", ModelStore.LockRequest(ttlMs: 1500).Encode())
                : Request("fence", Guards.Fenced(Lock, client.Token, PutCommand.Encode(key, "fenced"u8))),
            < 9 => DrawOnce(key, client.Lease),
            9 when _random.OneIn(3) => Request(
                "keep",
                new PutCommand(key, default, lease: LeaseBinding.Kept) { KeepsValue = true }.Encode()
            ),
            _ when NestsTransactions && _random.OneIn(2) => DrawNested(key, client.Lease),
            _ when ReleasesKeys => Release(key, client.Revision),
            _ => DrawTransaction(key),
        };
    }

    /// <summary>Checks a response.</summary>
    public void OnResponse(int number, SimulatedRequest request, KvResult result)
    {
        Client client = _clients[number];
        client.Revision = Math.Max(client.Revision, result.Revision);
        switch (request.Value)
        {
            case "grant":
                client.Lease = result.Lease!.Value.Id;
                client.RenewedUs = client.SentUs;
                break;
            case "renew" when result.Parts[0].Status == KvStatus.Done:
                client.RenewedUs = client.SentUs;
                world.Coverage.Hit("lease renewed");
                break;
            case "renew"
            or "revoke"
            or "put"
                when result.Status == KvStatus.LeaseNotFound || result.Parts is [{ Status: KvStatus.LeaseNotFound }]:
                long livedMs = (world.Events.NowUs - client.RenewedUs) / 1000;
                SimAssert.That(
                    livedMs >= client.TtlMs * (1 - MaxClockError),
                    $"a lease of {client.TtlMs} ms ended {livedMs} ms after its last renewal"
                );
                world.Coverage.Hit("lease ended by itself");
                client.Lease = 0;
                break;
            case "revoke":
                client.Lease = 0;
                break;
            case "lock":
                // A client that is queued behind the lock's holder does not track its place in the queue. A queued
                // client leaves the lock's queue when its lease ends.
                client.Token = result.Version;
                world.Coverage.Hit(result.Version == 0 ? "lock's queue joined" : "lock taken");
                break;
            case "fence":
                TakeFenced(client, result);
                break;
            case { } once when once.StartsWith("once"):
                TakeOnce(once, result);
                break;
        }
    }

    /// <summary>Called when a request was refused or its outcome is unknown.</summary>
    public void OnNoResponse(int number, SimulatedRequest request)
    {
        // A revocation may have been applied even without a response. Stop tracking the lease, so that a revoked lease
        // is not reported as having expired early.
        _clients[number].Lease = request.Value == "revoke" ? 0 : _clients[number].Lease;
    }

    private static SimulatedRequest Request(string what, ReadOnlyMemory<byte> command) =>
        new(RequestKind.Coordinate, null, what, command.ToArray());

    private SimulatedRequest DrawOnce(byte[] key, long session)
    {
        if (_once.Count == 0 || _random.OneIn(2))
        {
            string id = $"once{++_ids}";
            bool ofSession = session != 0 && _random.OneIn(2);
            string onceKey = ofSession ? new SessionKey(session, _ids).ToString() : id;
            long acknowledged = ofSession ? Math.Max(0, _ids - 20) : 0;
            _once.Add(
                (id, Guards.Once(onceKey, PutCommand.Encode(key, Encoding.ASCII.GetBytes(id)), acknowledged).ToArray())
            );
        }

        (string chosen, byte[] command) = _once[_random.Below(_once.Count)];
        return Request(chosen, command);
    }

    private SimulatedRequest DrawTransaction(byte[] key)
    {
        KvOperations ifAbsent = new();
        ifAbsent.Put(new PutCommand(key, "1"u8, lease: LeaseBinding.WithTtl(_random.Between(1000, 3000))));
        KvOperations ifPresent = new();
        ifPresent.Read(
            new RangeQuery(KvRange.From(default))
            {
                Order = RangeSortOrder.ModRevision,
                IsDescending = true,
                Limit = 3,
            }
        );
        ifPresent.Delete(new DeleteCommand(key));
        ifPresent.Put(new PutCommand("shared"u8, "1"u8));
        return Request(
            "transaction",
            new KvTransaction(
                [KvCompare.Of(key, KvCompareTarget.Exists, KvCompareOperator.Equal, 0)],
                ifAbsent,
                ifPresent
            ).Encode()
        );
    }

    // Both branches are the same, because the model cannot know whether the history reaches back to the revision.
    private SimulatedRequest Release(byte[] key, long since)
    {
        KvOperations operations = new();
        for (int i = 0; i < KvTransaction.MaxOperationsBeforeV20; i++)
        {
            operations.Delete(new DeleteCommand(Encoding.ASCII.GetBytes($"release/{i}")));
        }

        if (_random.OneIn(2))
        {
            operations.Put(new PutCommand(Encoding.ASCII.GetBytes($"release/x{_random.Below(3)}"), key));
        }
        else
        {
            operations.Delete(new DeleteRangeCommand(KvRange.Prefix("release/x"u8.ToArray())));
        }

        KvRange range = KvRange.Prefix("release/"u8.ToArray());
        KvCompare guard = new(
            range.Start,
            range,
            KvCompareTarget.UnchangedSince,
            KvCompareOperator.Equal,
            since,
            default
        );
        return Request("transaction", new KvTransaction([guard], operations, operations).Encode());
    }

    // The put in the nested transaction is refused if the client has no live lease. If the nested transaction's put is
    // refused, the outer transaction's put must not be applied either.
    private SimulatedRequest DrawNested(byte[] key, long lease)
    {
        KvOperations ifOften = new();
        ifOften.Delete(new DeleteCommand(key));
        KvOperations otherwise = new();
        otherwise.Put(new PutCommand(key, "nested"u8, lease: LeaseBinding.Of(Math.Max(1, lease))));
        KvOperations both = new();
        both.Put(new PutCommand("shared"u8, key));
        both.Transact(
            new KvTransaction(
                [KvCompare.Of(key, KvCompareTarget.Version, KvCompareOperator.Greater, _random.Below(4))],
                ifOften,
                otherwise
            )
        );
        return Request("transaction", new KvTransaction([], both, new KvOperations()).Encode());
    }

    private void TakeFenced(Client client, KvResult result)
    {
        if (result.Status == KvStatus.FenceFailed)
        {
            world.Coverage.Hit("fence refused a write");
            client.Token = 0;
            return;
        }

        // Once a later lock holder has written, the writes of earlier holders must be refused.
        SimAssert.That(
            client.Token >= client.FencedBefore,
            $"a write with fence {client.Token} was applied after one with {client.FencedBefore}"
        );
        _fencedWith = Math.Max(_fencedWith, client.Token);
    }

    private void TakeOnce(string id, KvResult result)
    {
        if (result.Status == KvStatus.SessionExpired)
        {
            world.Coverage.Hit("late repetition refused by its session");
            return;
        }

        (KvStatus, long, long) response = (result.Status, result.Revision, result.Version);
        if (!_firstResults.TryAdd(id, response))
        {
            SimAssert.That(
                _firstResults[id] == response,
                $"the write {id} returned {_firstResults[id]}, and then {response}"
            );
            world.Coverage.Hit("repeated write returned its first result");
        }
    }

    private sealed class Client
    {
        /// <summary>The highest revision in a response.</summary>
        public long Revision { get; set; } = 1;

        public long Lease { get; set; }

        public long TtlMs { get; set; }

        /// <summary>The time at which the client sent its last acknowledged lease renewal.</summary>
        public long RenewedUs { get; set; }

        public long SentUs { get; set; }

        public long Token { get; set; }

        /// <summary>
        /// The highest fencing token of any write that succeeded before this client sent its request.
        /// </summary>
        public long FencedBefore { get; set; }
    }
}

using RaftStore.Kv.Auth;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Locks;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tables;
using RaftStore.Kv.Tests.Support;
using RaftStore.Simulation.Clients;

namespace RaftStore.Kv.Tests.Leases;

/// <summary>
/// Random mixtures of all commands, on two stores. One applies them in small steps and is often loaded from its own
/// snapshot. Both must give the same results and have the same state, and no command may throw: that would stop every
/// node.
/// </summary>
public sealed class MixedCommandsTests
{
    private static readonly string[] Locks = ["a", "b", "c"];

    private readonly KvStore _store = new();
    private KvStore _twin = new();
    private Random _random = new();

    public static TheoryData<int> Seeds() => [.. Enumerable.Range(1, 150)];

    [Theory]
    [MemberData(nameof(Seeds))]
    public void Stores_AnyMixture_StayEqual(int seed)
    {
        _random = new Random(seed);
        long timeMs = 0;
        long term = 1;
        for (long index = 1; index <= 300; index++)
        {
            timeMs += _random.Next(8) == 0 ? _random.Next(3000) : _random.Next(30);
            term += _random.Next(60) == 0 ? 1 : 0;
            byte[] command = _random.Next(14) == 0 ? new ExpireLeasesCommand(term).ToBytes() : Wrapped(Request());

            KvResult result = _store.Apply(index, timeMs, command);

            _twin.Begin(index, timeMs, command);
            KvResult other;
            while (!_twin.Continue(_random.Next(1, 4), out other)) { }

            Assert.Equal(Bytes.Of(result), Bytes.Of(other));
            Assert.True(KvResult.TryRead(Bytes.Of(result), out _));
            _store.Publish();
            _twin.Publish();
            Assert.Equal(_store.Current.Hash, _twin.Current.Hash);
            Assert.Equal(ClaimsOf(_store.Current), ClaimsOf(_twin.Current));
            Assert.Equal(_store.Current.LiveBytes, _twin.Current.LiveBytes);
            if (_random.Next(12) == 0)
            {
                _twin = SnapshotBytes.Reload(_twin);
            }
        }
    }

    private static IEnumerable<(string, long, long, string?)> ClaimsOf(KvView view) =>
        view
            .Locks.Holders(prefix: default)
            .SelectMany(holder => view.Locks.Queue(holder.Name.Span))
            .Select(claim => (Bytes.Text(claim.Key), claim.Token, claim.ModRevision, claim.Owner));

    /// <summary>
    /// Some keys look like claims, so that plain puts, deletes and transactions change the locks too.
    /// </summary>
    private byte[] Key() =>
        _random.Next(4) == 0
            ? LockClaim.KeyOf(Bytes.Of(Locks[_random.Next(3)]), Lease())
            : Bytes.Of("k" + _random.Next(8));

    private long TokenOf(byte[] name) => _store.Current.Locks.Holder(name)?.Token ?? 1;

    private bool Coin() => _random.Next(2) == 0;

    private byte[] Wrapped(byte[] command)
    {
        int kind = _random.Next(8);
        if (kind is 1 or 2)
        {
            string name = Locks[_random.Next(3)];
            long token = TokenOf(Bytes.Of(name));
            command = Guards.Fenced(name, token + (_random.Next(5) == 0 ? 1 : 0), command).ToArray();
        }

        command = kind switch
        {
            2 or 3 => Guards.Once("o" + _random.Next(12), command).ToArray(),
            4 => Guards
                .Once(new SessionKey(Math.Abs(Lease()), _random.Next(4, 12)).ToString(), command, _random.Next(4))
                .ToArray(),
            _ => command,
        };

        // Most of them are from an existing account.
        return _random.Next(3) == 0 ? command : Guards.As(_random.Next(1, 6), command).ToArray();
    }

    /// <summary>Changes users and roles, which decides who may do the rest.</summary>
    private AuthChange ChangeAuth()
    {
        AuthView rules = _store.Current.Table<AuthView>();
        AuthRecord record = Coin()
            ? new AuthRole(
                "r" + _random.Next(3),
                [
                    new KeyPermission(
                        Bytes.Range("k" + _random.Next(8), Coin() ? null : "k8"),
                        (KeyAccess)_random.Next(1, 4)
                    ),
                ],
                (AdminPermissions)_random.Next(8)
            )
            : new AuthAccount(
                "u" + _random.Next(2, 6),
                IsToken: false,
                Number: 0,
                "",
                0,
                0,
                [Coin() ? "r" + _random.Next(3) : AuthRole.Root]
            );
        record = record is AuthAccount account ? account with { Number = account.Name[1] - '0' } : record;
        return new AuthChange(rules.Revision - (_random.Next(5) == 0 ? 1 : 0), _random.Next(4) > 0)
        {
            Puts = _random.Next(4) == 0 ? [] : [record],
            Removals = _random.Next(4) == 0 ? [record] : [],
        };
    }

    /// <summary>Clients may choose ids, also negative ones.</summary>
    private long AnyId() => Coin() ? _random.Next(1, 6) : _random.Next(-3, 0);

    private long Lease()
    {
        long[] ids = [.. _store.Current.Table<LeasesView>().All.Select(lease => lease.Id)];
        return ids.Length == 0 || _random.Next(6) == 0 ? AnyId() : ids[_random.Next(ids.Length)];
    }

    private PutCommand Put() =>
        _random.Next(6) == 0
            ? new PutCommand(Key(), default, default, Coin(), AnyLease()) { KeepsValue = true }
            : new PutCommand(Key(), "v"u8, default, Coin(), AnyLease());

    private LeaseBinding AnyLease() =>
        _random.Next(4) switch
        {
            0 => LeaseBinding.None,
            1 => LeaseBinding.WithTtl(_random.Next(1000, 5000)),
            2 => LeaseBinding.Kept,
            _ => LeaseBinding.Of(Lease()),
        };

    private byte[] Request()
    {
        while (true)
        {
            byte[] name = Bytes.Of(Locks[_random.Next(3)]);
            ReadOnlyMemory<byte> command = _random.Next(16) switch
            {
                0 => new GrantLeaseCommand(Coin() ? 0 : AnyId(), _random.Next(1000, 6000), IsSession: Coin()).Encode(),
                1 => new RenewLeasesCommand([Lease(), Lease()]).Encode(),
                2 => new RevokeLeaseCommand(Lease()).Encode(),
                3 or 4 => new AcquireLockCommand(
                    name,
                    Coin() ? "" : "w" + _random.Next(5),
                    _random.Next(1000, 6000),
                    Coin()
                ).Encode(),
                5 => new AcquireLockCommand(name, "", TtlMs: 0, Coin())
                {
                    Lease = Lease(),
                    Value = Coin() ? null : [1],
                    MustExist = Coin(),
                }.Encode(),
                6 => new ReleaseLockCommand(name, TokenOf(name)).Encode(),
                7 => new CompactCommand(_random.Next(1, (int)_store.Current.Revision + 2)).Encode(),
                8 or 9 => new KvTransaction([], Operations(0), Operations(0)).Encode(),
                10 => DeleteCommand.Encode(Key()),
                11 => ChangeAuth().Encode(),
                12 => new LoginCommand(
                    new LoginSession((UInt128)_random.Next(9), _random.Next(2, 6), 0, _random.Next(1, 300)),
                    _random.Next(300)
                ).Encode(),
                _ => Put().Encode(),
            };

            // A transaction may write a key twice, and is then not proposed.
            if (KvCommand.CheckRequest(command.Span) is null)
            {
                return command.ToArray();
            }
        }
    }

    private KvOperations Operations(int depth)
    {
        KvOperations operations = new();
        for (int i = _random.Next(4); i > 0; i--)
        {
            switch (_random.Next(depth < 3 ? 6 : 5))
            {
                case 0 or 1:
                    operations.Put(Put());
                    break;
                case 2:
                    operations.Delete(new DeleteCommand(Key(), default, Coin()));
                    break;
                case 3:
                    operations.Delete(
                        new DeleteRangeCommand(Bytes.Range("k" + _random.Next(8), "k" + _random.Next(9)))
                    );
                    break;
                case 4:
                    operations.Read(
                        new RangeQuery(Bytes.Range("k" + _random.Next(8), null))
                        {
                            Limit = _random.Next(5),
                            KeysOnly = Coin(),
                            Order = (RangeSortOrder)_random.Next(5),
                            IsDescending = Coin(),
                        }
                    );
                    break;
                default:
                    operations.Transact(new KvTransaction([], Operations(depth + 1), Operations(depth + 1)));
                    break;
            }
        }

        return operations;
    }
}

using RaftStore.Etcd;
using static RaftStore.TestKit.EtcdCaller;

namespace RaftStore.Integration.Costs;

/// <summary>The keys, history, leases and roles that a scenario describes.</summary>
internal sealed class GeneratedStore
{
    public const string User = "tenant";
    public const string Prefix = "t/";

    private const long LeaseTtlSeconds = 24 * 3600;

    private readonly Scenario _scenario;
    private readonly string _padding;
    private readonly byte[] _value;
    private long[] _leases = [];

    private GeneratedStore(Scenario scenario)
    {
        _scenario = scenario;
        _padding = new string('k', scenario[Factor.KeyBytes]);
        _value = new byte[scenario[Factor.ValueBytes]];
        if (!scenario.Has(Factor.Compressible))
        {
            new Random(0).NextBytes(_value);
        }
    }

    public ReadOnlyMemory<byte> Value => _value;

    /// <summary>The lease that has the leased keys.</summary>
    public long Lease => _leases[0];

    /// <summary>The revision before the first key.</summary>
    public long EmptyRevision { get; private set; }

    /// <summary>The revision at which each key has its first version.</summary>
    public long FirstRevision { get; private set; }

    private int Roles => Math.Max(1, _scenario[Factor.Roles]);

    /// <summary>Builds the store, after it has removed the previous one.</summary>
    public static async Task<GeneratedStore> BuildAsync(AccountClient root, Scenario scenario)
    {
        GeneratedStore store = new(scenario);
        await root.CallAsync(
            EtcdMethods.DeleteRange,
            new DeleteRangeRequest { Key = Bytes(Prefix), RangeEnd = Bytes(Operations.EndOf(Prefix)) }
        );
        await Task.WhenAll(
            ((await root.CallAsync(EtcdMethods.LeaseLeases, new LeaseLeasesRequest())).Leases ?? []).Select(lease =>
                root.CallAsync(EtcdMethods.LeaseRevoke, new LeaseRevokeRequest { Id = lease.Id })
            )
        );
        store.EmptyRevision = await RevisionAsync(root);
        await root.CallAsync(
            EtcdMethods.Compact,
            new CompactionRequest { Revision = store.EmptyRevision, Physical = true }
        );

        store._leases = await Task.WhenAll(
            Enumerable
                .Range(0, 1 + scenario[Factor.Leases])
                .Select(async _ =>
                    (await root.CallAsync(EtcdMethods.LeaseGrant, new LeaseGrantRequest { Ttl = LeaseTtlSeconds })).Id
                )
        );
        string[] roles = [.. Enumerable.Range(0, store.Roles).Select(role => $"r{role}")];
        await Task.WhenAll(roles.Select((name, role) => root.PutRoleAsync(name, store.PermissionsOf(role))));
        await root.JsonAsync(HttpMethod.Put, $"/v1/auth/users/{User}", new { roles });
        await store.WriteKeysAsync(root);
        return store;
    }

    public string PrefixOf(int index) => $"{Prefix}{index % _scenario.Prefixes:D4}/";

    /// <summary>Neighbours under one prefix have indexes that differ by the number of prefixes.</summary>
    public string KeyOf(int index) => $"{PrefixOf(index)}{_padding}{index:D6}";

    /// <summary>A role's share of the store's prefixes, and its permissions for other keys.</summary>
    public IEnumerable<string> PermissionsOf(int role) =>
        Enumerable
            .Range(0, _scenario.Prefixes)
            .Where(index => index % Roles == role)
            .Select(PrefixOf)
            .Concat(Enumerable.Range(0, _scenario[Factor.Permissions]).Select(index => $"other/{index:D4}/{role}/"));

    /// <summary>Makes a new revision outside the store's prefix.</summary>
    private static async Task<long> RevisionAsync(AccountClient root) =>
        (await root.CallAsync(EtcdMethods.Put, new PutRequest { Key = Bytes("revision") })).Header!.Revision;

    private async Task WriteKeysAsync(AccountClient root)
    {
        int bytesEach = _padding.Length + _value.Length + 32;
        RequestOp[] puts =
        [
            .. Enumerable
                .Range(0, _scenario.Keys)
                .Select(i => Operations.Put(KeyOf(i), _value, i < _scenario.LeasedKeys ? Lease : 0)),
        ];
        string[] deleted =
        [
            .. Enumerable.Range(0, _scenario[Factor.DeletedKeys]).Select(i => $"{KeyOf(i % _scenario.Keys)}-{i}"),
        ];
        await root.WriteAsync(puts, bytesEach);
        await root.WriteAsync(deleted.Select(key => Operations.Put(key, _value)), bytesEach);
        FirstRevision = await RevisionAsync(root);

        await root.WriteAsync(
            deleted.Select(key => new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = Bytes(key) } }),
            bytesEach
        );
        foreach (int[] versions in Enumerable.Range(0, _scenario[Factor.OldVersions]).Chunk(16))
        {
            await Task.WhenAll(versions.Select(_ => root.WriteAsync(puts, bytesEach)));
        }
    }
}

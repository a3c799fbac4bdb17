using RaftStore.Etcd;
using RaftStore.Kv.Auth;
using RaftStore.Kv.Commands;
using RaftStore.Services.Accounts;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;
using RaftStore.Simulation.Time;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Tenants;

/// <summary>
/// Sets up accounts and quotas. Later it compacts history, and grants and revokes a guest's permission.
/// </summary>
internal sealed class Administrator(ClientContext context)
{
    private const string Guest = "guest";

    private readonly RandomStream _random = context.RandomFor("administrator");
    private readonly ServiceClient _guest = new(context, Guest, address: 2);

    /// <summary>The client of the user with the role <c>root</c>.</summary>
    public ServiceClient Root { get; } = new(context, AuthRole.Root, address: 1);

    /// <summary>Changes one of the cluster's settings.</summary>
    public Task SetAsync(string setting, long value) =>
        Root.RetryAsync(async () =>
            (
                await Root.WriteAsync(
                    (host, call) =>
                        host.Store.WriteAsync(call, new SettingsCommand([new(KvSetting.Find(setting)!, value)])),
                    RequiredPermission.Settings
                )
            ).Problem
        );

    /// <summary>Limits a prefix, so that a tenant cannot fill the store.</summary>
    public Task SetQuotaAsync(string prefix, long maxBytes, long maxKeys) =>
        Root.RetryAsync(async () =>
            (
                await Root.WriteAsync(
                    new SetQuotaCommand(Encoding.ASCII.GetBytes(prefix), maxBytes, maxKeys),
                    RequiredPermission.Settings
                )
            ).Problem
        );

    /// <summary>Creates a user who may read and write below some prefixes.</summary>
    public async Task AddUserAsync(string user, params string[] prefixes)
    {
        await PutRoleAsync(user, prefixes);
        await PutUserAsync(user);
    }

    /// <summary>Turns authentication on, and logs the clients in.</summary>
    public async Task EnableAuthenticationAsync(IEnumerable<ServiceClient> clients)
    {
        await AddUserAsync(Guest);
        await PutUserAsync(AuthRole.Root);
        foreach (ServiceClient client in clients.Append(Root).Append(_guest))
        {
            await client.RetryAsync(() => client.LogInAsync(ServiceClient.PasswordOf(client.User)));
        }

        await RetryAsync((accounts, call) => accounts.SwitchAsync(call, isOn: true));
    }

    /// <summary>Compacts now and then. Otherwise most runs let the store drop its old history by itself.</summary>
    public async Task CompactAsync()
    {
        if (context.Profile.CompactEveryMs == 0 && !_random.OneIn(3))
        {
            KvSettingChange[] changes =
            [
                new(KvSetting.Find("historyAge")!, 2 * ClientContext.MaxLatencyMs),
                new(KvSetting.Find("historyRevisionsMin")!, 0),
            ];
            await Root.WriteAsync(
                (host, call) => host.Store.WriteAsync(call, new SettingsCommand(changes)),
                RequiredPermission.Settings
            );
        }

        while (context.Profile.CompactEveryMs > 0 && !context.IsEnding)
        {
            await context.DelayAsync(_random.Between(1, 2 * context.Profile.CompactEveryMs));
            long revision = context.Reference.View.Revision;
            await context.DelayAsync(ClientContext.MaxLatencyMs);
            await Root.WriteAsync(
                (host, call) => host.Store.WriteAsync(call, new CompactCommand(revision)),
                RequiredPermission.Settings
            );
        }
    }

    /// <summary>I16: an open watch reports no change that was made after its permission was revoked.</summary>
    public async Task RevokeWhileWatchingAsync()
    {
        while (!context.IsEnding)
        {
            await PutRoleAsync(Guest, "key");
            WatchConnection connection = _guest.Watch(isGrpc: false);
            connection.Send(
                new WatchRequest
                {
                    CreateRequest = new() { Key = "key"u8.ToArray(), RangeEnd = "kez"u8.ToArray() },
                }
            );
            await context.DelayAsync(_random.Between(1, 2_000));
            await PutRoleAsync(Guest);
            long revokedAt = context.Reference.View.Revision;
            for (WatchResponse? response; (response = await connection.ReadAsync(timeoutMs: 500)) is not null; )
            {
                long newest = response.Events?[^1].Kv!.ModRevision ?? 0;
                SimAssert.That(
                    newest <= revokedAt,
                    $"{connection.Host!.Node.Id} shows revision {newest} to a watch whose permission ended at {revokedAt}"
                );
                context.World.Coverage.Hit(
                    "watch ended by a revoked permission",
                    response is { Canceled: true, Created: false } ? 1 : 0
                );
            }

            connection.Close();
        }
    }

    /// <summary>I16: no node confirms a renewal that was sent after its permission was revoked.</summary>
    public async Task RevokeWhileRenewingAsync()
    {
        const int Renewals = 4;
        await PutRoleAsync(Guest, "key");
        (KvResult granted, _) = await _guest.WriteAsync(new GrantLeaseCommand(0, TtlMs: 3_000));
        if (granted.Lease is not { Id: var id })
        {
            return;
        }

        byte[] key = Encoding.ASCII.GetBytes($"key{id}");
        (_, Problem? unattached) = await _guest.WriteAsync(
            (host, call) => host.Store.WriteAsync(call, new PutCommand(key, [], lease: LeaseBinding.Of(id)))
        );
        if (unattached is not null)
        {
            return;
        }

        await RenewAsync();
        await context.DelayAsync(_random.Between(1, 1_000));
        await PutRoleAsync(Guest);
        foreach ((_, Problem? problem) in await Task.WhenAll(Enumerable.Range(0, Renewals).Select(_ => RenewAsync())))
        {
            SimAssert.That(problem is not null, $"lease {id} is renewed after its holder's permission was revoked");
            context.World.Coverage.Hit(
                "renewal refused after its permission was revoked",
                problem!.Type == ProblemType.Forbidden ? 1 : 0
            );
        }

        Task<(KvResult, Problem?)> RenewAsync() =>
            _guest.WriteAsync((host, call) => host.Leases.RenewAsync(call, id), RequiredPermission.Authenticated);
    }

    /// <summary>Creates a user who has the role of the same name.</summary>
    private Task PutUserAsync(string name) =>
        RetryAsync(
            (accounts, call) =>
                accounts.PutUserAsync(call, name, ServiceClient.PasswordOf(name), [name], KvConditionKind.None)
        );

    private Task PutRoleAsync(string name, params string[] prefixes)
    {
        IEnumerable<KvRange> ranges = prefixes.Select(prefix => KvRange.Prefix(Encoding.ASCII.GetBytes(prefix)));
        AuthRole role = new(
            name,
            [.. ranges.Select(keys => new KeyPermission(keys, KeyAccess.Read | KeyAccess.Write))],
            AdminPermissions.None
        );
        return RetryAsync(
            (accounts, call) =>
                accounts.ChangeAsync(call, rules => new AuthChangeResult(
                    new AuthChange(rules.Revision, rules.IsEnabled) { Puts = [role] },
                    Problem: null
                ))
        );
    }

    private Task RetryAsync(Func<AuthService, ServiceCallContext, ValueTask<Problem?>> change) =>
        Root.RetryAsync(async () =>
            (
                await Root.CallAsync<bool>(
                    async (host, call) => (true, await change(host.Accounts, call)),
                    RequiredPermission.Auth
                )
            ).Problem
        );
}

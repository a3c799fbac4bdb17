using System.Diagnostics;
using System.Net;
using System.Text.Json;
using RaftStore.Etcd;
using static RaftStore.TestKit.EtcdCaller;

namespace RaftStore.Integration.Hostile;

/// <summary>
/// Three nodes with half a core each. For <c>COSTLY_SECONDS</c> (300), one account repeats its costliest writes through
/// all of them. Another account may wait for 5 s, or on a slow machine for twice as long as one revert takes alone.
/// </summary>
public sealed class HalfCoreTests(ITestOutputHelper output)
{
    /// <summary>Nearly as many as one request may compare, and as one may revert.</summary>
    private const int Keys = 290_000;

    private const string Compared = $"{Attacks.Prefix}compared/";

    [Fact]
    public async Task CostliestWrites_RepeatedByOneAccount_LeaveAnothersLeaseAndPutsAlone()
    {
        using ConfinedCluster nodes = new(size: 3, limitMiB: 2048, "--request-timeout", "30s");
        await nodes.StartAsync();
        HostileAccount account = new("greedy", await nodes.AddUserAsync("greedy", Attacks.Prefix), IPAddress.Loopback);
        using AccountClient root = nodes.ConnectAsRoot();
        await FillAsync(root, Compared, lease: 0);

        string token = await nodes.AddUserAsync(ModestClient.Name, ModestClient.Prefix);
        nodes.Groups.ToList().ForEach(group => group.LimitCpu(millicores: 500));
        TimeSpan revertTime = await TimeRevertAsync(root);
        ModestClient modest = new(nodes, token, Stopwatch.StartNew(), ttlSeconds: 5)
        {
            Patience = TimeSpan.FromSeconds(Math.Max(5, 2 * revertTime.TotalSeconds)),
        };
        await modest.LockAsync();
        using CancellationTokenSource over = new(TimeSpan.FromSeconds(Knobs.Number("COSTLY_SECONDS") ?? 300));
        HostileAccount[] kinds = [.. new[] { "transactions", "reverts", "revocations" }.Select(Tally)];

        await Task.WhenAll([
            modest.RunAsync(over.Token),
            .. Enumerable.Range(0, nodes.Size).Select(node => RunAsync(kinds[0], node, CompareAsync)),
            .. Enumerable.Range(0, nodes.Size).Select(node => RunAsync(kinds[1], node, RevertAsync)),
            .. Enumerable.Range(0, nodes.Size).Select(node => RunAsync(kinds[2], node, RevokeAsync)),
        ]);

        output.WriteLine($"One revert alone took {revertTime.TotalMilliseconds:F0} ms.");
        output.WriteLine($"{string.Join<HostileAccount>('\n', kinds)}\nThe modest client: {modest}");
        Assert.True(modest.Errors.IsEmpty, $"{string.Join('\n', modest.Errors.Take(20))}\n{nodes.Cluster.Logs}");
        Assert.All(kinds, kind => Assert.True(kind.Outcomes.ContainsKey("ok"), $"These never got through: {kind}"));

        HostileAccount Tally(string kind) => new(kind, account.Token, account.Address);

        async Task RunAsync(HostileAccount kind, int node, Func<HostileClient, int, Task> attack)
        {
            using HostileClient client = new(nodes, node, kind, over.Token);
            await attack(client, node);
        }
    }

    /// <summary>Deletes the compared keys, and times the revert that brings them back.</summary>
    private static async Task<TimeSpan> TimeRevertAsync(AccountClient client)
    {
        DeleteRangeRequest all = new() { Key = Bytes(Compared), RangeEnd = Bytes(Operations.EndOf(Compared)) };
        long deletion = (await client.CallAsync(EtcdMethods.DeleteRange, all)).Header!.Revision;
        Stopwatch clock = Stopwatch.StartNew();
        await client.JsonAsync(HttpMethod.Post, $"/v1/revert?prefix={Compared}", new { to = $"{deletion - 1}" });
        return clock.Elapsed;
    }

    private static Task CompareAsync(HostileClient client, int node)
    {
        Compare all = new()
        {
            Key = Bytes(Compared),
            RangeEnd = Bytes(Operations.EndOf(Compared)),
            Result = CompareResult.Greater,
        };
        TxnRequest costly = new() { Compare = [all], Success = [Operations.Put($"{Attacks.Prefix}{node}", default)] };
        return client.RepeatAsync(int.MaxValue, atOnce: 4, _ => client.Api.CallAsync(EtcdMethods.Txn, costly));
    }

    /// <summary>Takes a prefix back and forth between full and empty, with several reverts at once.</summary>
    private static async Task RevertAsync(HostileClient client, int node)
    {
        string prefix = $"{Attacks.Prefix}reverted/{node}/";
        await Record.ExceptionAsync(() => FillAsync(client.Api, prefix, lease: 0));
        long[] revisions = [0, 0];
        await Record.ExceptionAsync(async () =>
        {
            revisions[0] = await RevisionAsync();
            DeleteRangeRequest all = new() { Key = Bytes(prefix), RangeEnd = Bytes(Operations.EndOf(prefix)) };
            await InsistAsync(client, () => client.Api.CallAsync(EtcdMethods.DeleteRange, all));
            revisions[1] = await RevisionAsync();
        });
        await client.RepeatAsync(int.MaxValue, atOnce: 4, async turn =>
        {
            object target = new { to = $"{revisions[turn % 2]}" };
            JsonElement done = await client.Api.JsonAsync(HttpMethod.Post, $"/v1/revert?prefix={prefix}", target);

            // The new revision has the same keys, and stays in the history for longer.
            revisions[turn % 2] = done.Number("revision");
        });

        async Task<long> RevisionAsync() =>
            (await client.Api.CallAsync(EtcdMethods.Range, new() { Key = Bytes(prefix) })).Header!.Revision;
    }

    private static Task RevokeAsync(HostileClient client, int node) =>
        client.RepeatAsync(int.MaxValue, atOnce: 1, async _ =>
        {
            long lease = (await client.Api.CallAsync(EtcdMethods.LeaseGrant, new() { Ttl = 3600 })).Id;
            await FillAsync(client.Api, $"{Attacks.Prefix}leased/{node}/", lease);
            await InsistAsync(client, () => client.Api.CallAsync(EtcdMethods.LeaseRevoke, new() { Id = lease }));
        });

    /// <summary>Repeats a write for as long as it is refused for its client's debt.</summary>
    private static async Task InsistAsync(HostileClient client, Func<Task> write)
    {
        while (!client.Over.IsCancellationRequested)
        {
            try
            {
                await write();
                return;
            }
            catch (Exception refused)
                when (refused
                        is HttpRequestException { StatusCode: HttpStatusCode.TooManyRequests }
                            or Grpc.Core.RpcException { StatusCode: Grpc.Core.StatusCode.ResourceExhausted }
                )
            {
                client.Account.Outcomes.AddOrUpdate("waited", 1, (_, count) => count + 1);
            }
        }
    }

    private static Task FillAsync(AccountClient client, string prefix, long lease) =>
        client.WriteAsync(
            Enumerable
                .Range(0, Keys)
                .Select(key => new RequestOp
                {
                    RequestPut = new() { Key = Bytes($"{prefix}{key}"), Lease = lease },
                }),
            bytesEach: 64
        );
}

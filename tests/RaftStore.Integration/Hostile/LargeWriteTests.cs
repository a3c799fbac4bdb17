using System.Collections.Concurrent;
using System.Net.Http.Headers;
using System.Text.Json;
using Grpc.Core;
using RaftStore.Etcd;

namespace RaftStore.Integration.Hostile;

/// <summary>
/// Three small nodes, nearly full, in cgroups of four thirds of their budgets. For <c>LARGE_SECONDS</c> (300), clients
/// with accounts of their own send the largest legal writes, in every form and through every node.
/// </summary>
public sealed class LargeWriteTests(ITestOutputHelper output)
{
    private const string Prefix = "large/";

    /// <summary>What a transaction may hold with the default settings, less room for its keys.</summary>
    private const int TransactionBytes = (4 << 20) - (16 << 10);

    private const int DefaultValueBytes = 1536 << 10;

    /// <param name="valueBytes">The longest value that the nodes must take.</param>
    [Theory]
    [InlineData(171, 1, DefaultValueBytes)]
    [InlineData(171, 16, DefaultValueBytes)]
    [InlineData(342, 1, DefaultValueBytes)]
    [InlineData(342, 16, DefaultValueBytes)]
    [InlineData(342, 16, 4 << 20)]
    [InlineData(512, 16, 8 << 20)]
    [InlineData(854, 16, 16 << 20)]
    public async Task LargestWrites_ForMinutes_EndNoNode(int limitMiB, int clients, int valueBytes)
    {
        using ConfinedCluster nodes = new(size: 3, limitMiB);
        await nodes.StartAsync();
        await nodes.FillAsync(share: 0.8, new Random(1));
        using AccountClient root = nodes.ConnectAsRoot();
        if (valueBytes > DefaultValueBytes)
        {
            await root.JsonAsync(HttpMethod.Patch, "/v1/cluster/settings", new { valueBytesMax = 16 << 20 });
        }

        List<string> tokens = [];
        while (tokens.Count < clients)
        {
            tokens.Add(await nodes.AddUserAsync($"writer{tokens.Count}", Prefix));
        }

        (string Name, Func<AccountClient, Task> Send)[] writes = Writes(valueBytes);
        ConcurrentDictionary<string, int> applied = [];
        using CancellationTokenSource over = new(TimeSpan.FromSeconds(Knobs.Number("LARGE_SECONDS") ?? 300));
        Task<int[]> refused = Concurrently.RunAsync(clients, WriteAsync);
        Task compacting = Task.CompletedTask;
        long peakBytes = 0;
        while (!refused.IsCompleted && nodes.Cluster.Nodes.All(node => node.IsRunning))
        {
            peakBytes = Math.Max(peakBytes, nodes.Groups.Max(group => group.AnonymousBytes));
            compacting = compacting.IsCompleted ? MakeRoomAsync() : compacting;
            await Eventually.PassAsync(TimeSpan.FromMilliseconds(10));
        }

        await over.CancelAsync();
        output.WriteLine(
            $"A peak of {peakBytes >> 20} of {limitMiB} MiB, with {clients} clients and values of {valueBytes} bytes. "
                + $"Refused: {(await refused).Sum()}. Applied: {string.Join(", ", applied)}"
        );
        Assert.True(
            nodes.Cluster.Nodes.All(node => node.IsRunning),
            $"The kernel killed {nodes.Groups.Sum(group => group.Kills)}.\n{nodes.Cluster.Logs}"
        );
        Assert.NotEmpty(applied);

        // Among many writers, a form may never get its turn. Alone, each must get through.
        using AccountClient alone = nodes.Connect(0, tokens[0]);
        foreach ((string name, Func<AccountClient, Task> send) in writes)
        {
            await Eventually.HoldsAsync($"the write '{name}' is applied", async () =>
            {
                await MakeRoomAsync();
                return await Record.ExceptionAsync(() => send(alone)) is null;
            });
        }

        // The limit for a value above 4 MiB falls as the store fills, and the history would soon fill it.
        async Task MakeRoomAsync()
        {
            if (valueBytes > 4 << 20)
            {
                await Record.ExceptionAsync(async () =>
                {
                    JsonElement status = await root.JsonAsync(HttpMethod.Get, "/v1/status");
                    await root.JsonAsync(
                        HttpMethod.Post,
                        "/v1/compact",
                        new { revision = status.GetProperty("revision").GetInt64() }
                    );
                });
                await Eventually.PassAsync(TimeSpan.FromMilliseconds(500));
            }
        }

        async Task<int> WriteAsync(int client)
        {
            int refusals = 0;
            for (int round = client; !over.IsCancellationRequested; round++)
            {
                using AccountClient account = nodes.Connect(round % nodes.Size, tokens[client], cancel: over.Token);
                (string name, Func<AccountClient, Task> send) = writes[round % writes.Length];
                for (int repeat = 0; repeat < 5; repeat++)
                {
                    try
                    {
                        await send(account);
                        applied.AddOrUpdate(name, 1, (_, count) => count + 1);
                    }
                    catch (Exception e) when (e is RpcException or HttpRequestException or OperationCanceledException)
                    {
                        refusals++;
                    }
                }
            }

            return refusals;
        }
    }

    /// <summary>Five forms, so that with three nodes each form reaches each node. No value compresses.</summary>
    private static (string, Func<AccountClient, Task>)[] Writes(int valueBytes)
    {
        byte[] value = new byte[valueBytes];
        new Random(2).NextBytes(value);
        ReadOnlyMemory<byte> third = value.AsMemory(0, TransactionBytes / 3);
        RequestOp[] puts =
            valueBytes > TransactionBytes
                ? [Operations.Put($"{Prefix}0", value)]
                : [.. Enumerable.Range(0, 3).Select(index => Operations.Put($"{Prefix}{index}", third))];
        TxnRequest flat = new() { Success = [.. puts] };
        TxnRequest nested = flat;
        for (int depth = 0; depth < 100; depth++)
        {
            nested = new TxnRequest { Success = [new RequestOp { RequestTxn = nested }] };
        }

        var items = puts.Select(put => new { key = put.RequestPut!.Key, value = put.RequestPut.Value }).ToList();
        byte[] ours = JsonSerializer.SerializeToUtf8Bytes(new { success = items.Select(put => new { put }) });
        byte[] etcds = JsonSerializer.SerializeToUtf8Bytes(
            new { success = items.Select(put => new { request_put = put }) }
        );
        return
        [
            ("gRPC", account => account.CallAsync(EtcdMethods.Txn, flat)),
            ("nested", account => account.CallAsync(EtcdMethods.Txn, nested)),
            ("HTTP", account => SendAsync(account, HttpMethod.Post, "/v1/txn", ours)),
            ("gateway", account => SendAsync(account, HttpMethod.Post, "/v3/kv/txn", etcds)),
            ("put", account => SendAsync(account, HttpMethod.Put, $"/v1/kv/{Prefix}0?prev=true", value)),
        ];
    }

    private static async Task SendAsync(AccountClient account, HttpMethod method, string path, byte[] body)
    {
        ByteArrayContent content = new(body)
        {
            Headers = { ContentType = new MediaTypeHeaderValue("application/json") },
        };
        using HttpResponseMessage response = await account.SendAsync(method, path, content);
        await response.Content.CopyToAsync(Stream.Null);
    }
}

using System.Net.Security;
using System.Text;
using Grpc.Core;
using RaftStore.Etcd;
using static RaftStore.TestKit.EtcdCaller;

namespace RaftStore.Integration.Hostile;

/// <summary>
/// What the hostile accounts do in one round. They overwrite a few keys, so they cannot fill the quota, which would
/// refuse everybody's puts.
/// </summary>
internal static class Attacks
{
    public const string Prefix = "shared/";

    private const int Endless = int.MaxValue;

    private static readonly byte[] Mebibyte = new Random(0).GetItems<byte>(
        [.. Enumerable.Range(0, 256).Select(value => (byte)value)],
        1 << 20
    );

    /// <summary>The attacks, by the name of their account.</summary>
    public static IReadOnlyList<(string Name, Func<HostileClient, Task> Run)> All { get; } =
    [
        ("paused-watches", PauseWatchesAsync),
        ("idle-streams", client =>
            client.RepeatAsync(4000, 16, index => WatchAsync(client, $"{Prefix}idle/{index}", watches: 1))
        ),
        ("idle-connections", client =>
            client.RepeatAsync(3000, 4, index => index % 4 == 0 ? client.OpenTlsAsync() : client.OpenSocketAsync())
        ),
        ("slow-bodies", client => client.RepeatAsync(Endless, 100, _ => SendSlowlyAsync(client))),
        ("unread-responses", client => client.RepeatAsync(200, 8, index => LeaveUnreadAsync(client, index))),
        ("small-puts", client =>
            client.RepeatAsync(Endless, 128, index =>
                PutAsync(client, $"{Prefix}flood/{index % 5000}", Mebibyte.AsMemory(0, 100))
            )
        ),
        ("costly-transactions", client =>
            client.RepeatAsync(Endless, 8, index => client.Api.CallAsync(EtcdMethods.Txn, CostlyTransaction(index)))
        ),
        ("overlapping-watches", OverlapWatchesAsync),
        ("logins", client =>
            client.RepeatAsync(Endless, 16, index =>
                client.Api.LoginAsync("logins", index % 50 == 49 ? $"{index}" : AccountClient.Password)
            )
        ),
        ("vanishing", VanishAsync),
    ];

    private static Task<PutResponse> PutAsync(HostileClient client, string key, ReadOnlyMemory<byte> value) =>
        client.Api.CallAsync(EtcdMethods.Put, new PutRequest { Key = Bytes(key), Value = value });

    /// <summary>Opens a stream with watches of single keys, and reads only that they exist.</summary>
    private static async Task WatchAsync(HostileClient client, string prefix, int watches)
    {
        AsyncDuplexStreamingCall<WatchRequest, WatchResponse> call = client.Hold(client.Api.Open(EtcdMethods.Watch));
        for (int index = 0; index < watches; index++)
        {
            await CreateAsync(client, call, new() { Key = Bytes($"{prefix}{index}"), PrevKv = true });
        }
    }

    private static async Task CreateAsync(
        HostileClient client,
        AsyncDuplexStreamingCall<WatchRequest, WatchResponse> call,
        WatchCreateRequest request
    )
    {
        await call.CreateAsync(request);
        if (!await call.ResponseStream.MoveNext(client.Over) || call.ResponseStream.Current.Canceled)
        {
            throw new RpcException(new Status(StatusCode.ResourceExhausted, "The watch was refused."));
        }
    }

    private static async Task PauseWatchesAsync(HostileClient client)
    {
        const string Large = $"{Prefix}large/";
        const int Keys = 200;
        await client.RepeatAsync(4, 4, _ => WatchAsync(client, Large, Keys));
        await client.RepeatAsync(20, 4, async _ =>
            client.Hold(await client.Api.SendAsync(HttpMethod.Get, $"/v1/watch?prefix={Large}&prev=true"))
        );
        await client.RepeatAsync(Endless, 1, async index =>
        {
            await client.Api.CallAsync(
                EtcdMethods.DeleteRange,
                new DeleteRangeRequest { Key = Bytes(Large), RangeEnd = Bytes(Operations.EndOf(Large)) }
            );
            await PutAsync(client, $"{Large}{index % Keys}", Mebibyte);
        });
    }

    /// <summary>
    /// Covers the keys of the small puts with 2,000 different ranges. A filter drops the events, so the client has
    /// nothing to read.
    /// </summary>
    private static Task OverlapWatchesAsync(HostileClient client)
    {
        AsyncDuplexStreamingCall<WatchRequest, WatchResponse>[] calls =
        [
            .. Enumerable.Range(0, 50).Select(_ => client.Hold(client.Api.Open(EtcdMethods.Watch))),
        ];
        return client.RepeatAsync(2000, calls.Length, index => CreateAsync(
                client,
                calls[index % calls.Length],
                new()
                {
                    Key = Bytes($"{Prefix}flood/"),
                    RangeEnd = Bytes($"{Prefix}g{index}"),
                    Filters = [FilterType.Noput],
                }
            ));
    }

    /// <summary>Sends half of a value at once, and then just enough to keep the connection.</summary>
    private static async Task SendSlowlyAsync(HostileClient client)
    {
        const int StepBytes = 4 << 10;
        await using SslStream stream = await client.OpenTlsAsync();
        await stream.WriteAsync(
            Encoding.ASCII.GetBytes(
                $"PUT /v1/kv/{Prefix}slow HTTP/1.1\r\nHost: localhost\r\n"
                    + $"Authorization: Bearer {client.Account.Token}\r\nContent-Length: {Mebibyte.Length}\r\n\r\n"
            ),
            client.Over
        );
        await stream.WriteAsync(Mebibyte.AsMemory(0, Mebibyte.Length / 2), client.Over);
        try
        {
            for (int step = 0; step < 10; step++)
            {
                await Eventually.PassAsync(TimeSpan.FromSeconds(1));
                await stream.WriteAsync(Mebibyte.AsMemory(0, StepBytes), client.Over);
            }
        }
        catch (IOException)
        {
            // The node has dropped this client, as it should.
        }
    }

    private static async Task LeaveUnreadAsync(HostileClient client, int index)
    {
        const string Keys = ConfinedCluster.LongKeys;
        if (index % 2 == 0)
        {
            client.Hold(
                await client.Api.SendAsync(
                    HttpMethod.Get,
                    $"/v1/kv?prefix={Keys}",
                    null,
                    ("Accept", "application/x-ndjson")
                )
            );
            return;
        }

        AsyncDuplexStreamingCall<RangeRequest, RangeResponse> call = client.Hold(client.Api.Open(EtcdMethods.Range));
        await call.RequestStream.WriteAsync(
            new RangeRequest
            {
                Key = Bytes(Keys),
                RangeEnd = Bytes(Operations.EndOf(Keys)),
                Limit = 100 * (index % 8),
            }
        );
        await call.RequestStream.CompleteAsync();
    }

    /// <summary>
    /// Compares all short keys up to 4 times, or sorts them up to 40 times. Some of these transactions are above the
    /// default cost limit, and some just below.
    /// </summary>
    private static TxnRequest CostlyTransaction(int index)
    {
        (ReadOnlyMemory<byte> start, ReadOnlyMemory<byte> end) = (
            Bytes(ConfinedCluster.ShortKeys),
            Bytes(Operations.EndOf(ConfinedCluster.ShortKeys))
        );
        int times = 1 + (index % 4);
        RequestOp sort = new()
        {
            RequestRange = new()
            {
                Key = start,
                RangeEnd = end,
                SortTarget = SortTarget.Mod,
                Limit = 10,
            },
        };
        return index % 3 == 2
            ? new TxnRequest { Success = [.. Enumerable.Repeat(sort, 10 * times)] }
            : new TxnRequest
            {
                Compare =
                [
                    .. Enumerable.Repeat(
                        new Compare
                        {
                            Key = start,
                            RangeEnd = end,
                            Result = CompareResult.Greater,
                        },
                        times
                    ),
                ],
                Success = [Operations.Put($"{Prefix}costly", default)],
            };
    }

    /// <summary>Watches busy keys, waits for a lock, and then disappears.</summary>
    private static async Task VanishAsync(HostileClient client)
    {
        await client.RepeatAsync(50, 4, async _ =>
            client.Hold(await client.Api.SendAsync(HttpMethod.Get, $"/v1/watch?prefix={Prefix}"))
        );
        await client.RepeatAsync(50, 4, _ => WatchAsync(client, $"{Prefix}flood/", watches: 4));
        Task waiting = client.RepeatAsync(20, 20, _ =>
            client.Api.JsonAsync(HttpMethod.Post, $"/v1/locks/{Prefix}lock", new { wait = "60s" })
        );
        await Eventually.PassAsync(TimeSpan.FromSeconds(1));
        client.Vanish();
        await waiting;
    }
}

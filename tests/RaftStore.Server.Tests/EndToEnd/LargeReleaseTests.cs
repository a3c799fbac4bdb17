extern alias provider;

using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using provider::Microsoft.Extensions.Configuration;
using RaftStore.Client;
using RaftStore.Etcd;
using RaftStore.Kvctl.Tests.Fakes;
using static RaftStore.TestKit.EtcdCaller;

namespace RaftStore.EndToEnd.Tests;

/// <summary>Transactions and releases of thousands of keys, on real processes.</summary>
[Trait("Category", "Processes")]
public sealed class LargeReleaseTests
{
    private const int Settings = 5000;

    [Fact]
    public async Task Transaction_OfTheLargestSizeThroughASmallFollower_IsAppliedByBothApis()
    {
        // The build for the .NET runtime needs twice the memory of the smallest native node.
        string memory = ServerProgram.Command.Length == 1 ? "128MiB" : "256MiB";

        // A retry, after a timeout or on a quicker node, would not get the result, which is too long to remember.
        string[] timeouts = ["--election-timeout-min", "6s", "--election-timeout-max", "7s", "--request-timeout", "1m"];
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(3, ["--max-memory", memory, .. timeouts]);
        TestNode follower = await cluster.FollowerAsync();
        string[] keys = [.. Enumerable.Range(0, 16_384).Select(i => $"config/prod/api/Setting{i}")];
        using EtcdCaller etcd = new(follower.ClientUrl);
        using RaftStoreClient client = new(
            new RaftStoreClientOptions
            {
                Endpoints = [follower.ClientUrl],
                DiscoverMembers = false,
                Timeout = Eventually.Deadline,
                AttemptTimeout = Eventually.Deadline,
            }
        );
        TxnRequest request = new()
        {
            Compare = [.. keys.Select(key => new Compare { Key = Bytes(key), Target = CompareTarget.Version })],
            Success =
            [
                .. keys.Select(key => new RequestOp
                {
                    RequestPut = new PutRequest { Key = Bytes(key), Value = new byte[100] },
                }),
            ],
        };

        TxnResponse created = await etcd.CallAsync(EtcdMethods.Txn, request);
        TxnResult changed = await keys.Aggregate(client.Txn(), (all, key) =>
                all.IfRevision(key, created.Header!.Revision).Put(key, new byte[100])
            )
            .CommitAsync();
        TxnResult leased = await keys.Aggregate(client.Txn(), (all, key) => all.Put(key, "1", TimeSpan.FromHours(1)))
            .CommitAsync();
        Assert.True(leased.Succeeded);

        // Whether the response finds memory after the write depends on the connection's buffers, so try it often.
        for (int round = 0; round < 5; round++)
        {
            TxnResult again = await keys.Aggregate(client.Txn(), (all, key) =>
                    all.IfExists(key).Put(key, new byte[100])
                )
                .CommitAsync();
            Assert.Equal(keys.Length, again.Operations.Count);
        }

        request.Success.Add(new RequestOp { RequestRange = new RangeRequest { Key = Bytes("a") } });

        Assert.Equal(
            (true, created.Header!.Revision + 1, keys.Length),
            (changed.Succeeded, changed.Revision, changed.Operations.Count)
        );
        Assert.Contains("too many operations", (await etcd.RefusalAsync(EtcdMethods.Txn, request)).Message);
    }

    [Fact]
    [Trait("Category", "Extended")]
    public async Task Releases_ThroughKilledLeaders_AreNeverSeenInPart()
    {
        const int Releases = 200;
        Requires.Linux("the watch command is a shell script");
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(3);
        string endpoints = string.Join(',', cluster.Nodes.Select(node => node.ClientAddress));
        await ReleaseAsync(endpoints, 0);
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore();
        builder.Configuration.AddRaftStore(RaftStoreClientOptions.Parse(endpoints), "app/");
        builder.Services.Configure<Dictionary<string, string>>(builder.Configuration.GetSection("S"));
        await using WebApplication app = builder.Build();
        ConcurrentQueue<string> seen = [];
        app.Services.GetRequiredService<IOptionsMonitor<Dictionary<string, string>>>()
            .OnChange(settings =>
                seen.Enqueue(
                    string.Join(
                        ' ',
                        settings.Values.CountBy(value => value).Select(count => $"{count.Value} {count.Key}")
                    )
                )
            );
        string runs = Path.Combine(cluster.Directory, "runs");
        await File.WriteAllTextAsync(runs, "");
        string[] kvctl = ServerProgram.KvctlCommand;
        string count = $"echo $(env | grep ^S__ | cut -d= -f2 | sort | uniq -c) >>{runs}";
        using Process watch = Process.Start(
            new ProcessStartInfo(
                kvctl[0],
                [
                    .. kvctl[1..],
                    "watch",
                    "--prefix",
                    "app/",
                    "--from-revision",
                    "2",
                    "--",
                    .. kvctl,
                    "exec",
                    "--prefix",
                    "app/",
                    "--",
                    "sh",
                    "-c",
                    count,
                ]
            )
            {
                Environment = { ["KVCTL_ENDPOINTS"] = endpoints, ["KVCTL_TIMEOUT"] = "2m" },
            }
        )!;
        try
        {
            for (int release = 1; release <= Releases; release++)
            {
                TestNode? leader = release % 10 == 5 ? await cluster.LeaderAsync() : null;
                Task releasing = Task.Run(() => ReleaseAsync(endpoints, release));
                if (leader is not null)
                {
                    await Eventually.PassAsync(TimeSpan.FromMilliseconds(release));
                    leader.Kill();
                    leader.Start();
                    await cluster.AllReadyAsync();
                }

                await releasing;
            }

            string last = $"{Settings} {Releases}";
            await cluster.HoldsAsync("both have the last release", async () =>
                seen.Contains(last) && (await File.ReadAllLinesAsync(runs)).Contains(last)
            );
            Assert.All(seen.Concat(await File.ReadAllLinesAsync(runs)), values =>
                Assert.Matches($@"^{Settings} \d+$", values)
            );
        }
        finally
        {
            watch.Kill(entireProcessTree: true);
        }
    }

    private static async Task ReleaseAsync(string endpoints, int number)
    {
        byte[] file = Encoding.UTF8.GetBytes(
            string.Concat(Enumerable.Range(0, Settings).Select(i => $"S__K{i}={number}\n"))
        );
        Shell.Ran ran = await Shell.RunAsync(
            [
                "import",
                "-",
                "--format",
                "env",
                "--prefix",
                "app/",
                "--prune",
                "--endpoints",
                endpoints,
                "--timeout",
                "2m",
            ],
            file
        );
        ran.AssertOk();
    }
}

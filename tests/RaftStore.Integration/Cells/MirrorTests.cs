using System.Diagnostics;
using Grpc.Core;
using RaftStore.Etcd;
using static RaftStore.TestKit.EtcdCaller;

namespace RaftStore.Integration.Cells;

/// <summary><c>kvctl mirror</c> between real clusters, under faults and at size.</summary>
public sealed class MirrorTests(ITestOutputHelper output)
{
    private const int Accounts = 300;

    [Fact]
    public async Task Mirror_KilledAtRandomWhileLeadersFail_KeepsTheSumAtEveryRevision()
    {
        using Cell from = await Cell.StartAsync(3);
        using Cell to = await Cell.StartAsync(3);
        Random random = new(1);
        await from.WriteAsync(Enumerable.Range(0, Accounts / 3).SelectMany(group => Balances(random, group)));
        using CancellationTokenSource end = new();
        Task writing = TransferAsync(from, end.Token);
        for (int round = 0; round < 12; round++)
        {
            long before = await to.RevisionAsync();
            using ServerProcess killed = ServerProcess.StartProgram(to.Mirror(from, "bank/"));
            await Eventually.HoldsAsync("the mirror writes", async () => await to.RevisionAsync() > before + 2, () => killed.Output);
            if (round % 3 == 1)
            {
                TestCluster cluster = round % 2 == 0 ? from.Cluster : to.Cluster;
                TestNode leader = await cluster.LeaderAsync();
                leader.Kill();
                await cluster.LeaderAsync(otherThan: leader);
                leader.Start();
                await cluster.AllReadyAsync();
                before = await to.RevisionAsync();
                await Eventually.HoldsAsync("the same mirror continues", async () => await to.RevisionAsync() > before + 2, () => killed.Output);
            }

            await Eventually.PassAsync(TimeSpan.FromMilliseconds(random.Next(1, 400)));
            Assert.False(killed.HasExited, killed.Output);
        }

        await end.CancelAsync();
        await writing;
        using ServerProcess mirror = ServerProcess.StartProgram(to.Mirror(from, "bank/"));
        await to.VerifyAsync(from, "bank/", mirror);

        // From the revision at which the first copy is complete.
        (long first, long last) = ((await to.Client.ListAsync("bank/")).Kvs!.Max(item => item.CreateRevision), await to.RevisionAsync());
        for (long revision = first + 1; revision <= last; revision++)
        {
            List<KeyValue> accounts = (await to.Client.ListAsync("bank/", request => request with { Revision = revision })).Kvs!;
            Assert.Equal((Accounts, 0), (accounts.Count, accounts.Sum(item => int.Parse(item.Value.Span))));
        }

        output.WriteLine($"{last - first} revisions of the copy checked, for {await from.RevisionAsync()} of the source");
    }

    [Fact]
    public async Task Mirror_RevisionsOfAnySize_ArriveInOneRevisionEach()
    {
        const int Keys = 200_000;
        using Cell from = await Cell.StartAsync(1, "--max-memory", "512MiB");
        using Cell to = await Cell.StartAsync();
        long lease = await from.Client.GrantAsync(3600);
        foreach (int[] some in Enumerable.Range(0, Keys).Chunk(20_000))
        {
            await from.WriteAsync(some.Select(i => Cell.Put($"p/k/{i:000000}", "v", i % 2 == 0 ? lease : 0)));
        }

        using ServerProcess mirror = ServerProcess.StartProgram(to.Mirror(from, "p/"));
        await to.VerifyAsync(from, "p/", mirror);
        long start = await to.RevisionAsync();

        // The longest transaction that the source accepts, 100,000 scattered deletes, and a range delete that exceeds the memory of the source's watch.
        int length = ((4 << 20) / 3) + 100;
        while (!await TryWriteAsync(from, Enumerable.Range(0, 3).Select(i => Cell.Put($"p/long/{i}", new string('v', length)))))
        {
            length -= 10;
        }

        await from.Client.CallAsync(EtcdMethods.LeaseRevoke, new LeaseRevokeRequest { Id = lease });
        await to.VerifyAsync(from, "p/", mirror);
        for (int part = 0; part < 4; part++)
        {
            await from.WriteAsync(Enumerable.Range(0, 50_000).Select(i => Cell.Put($"p/k/{part}-{i}", "v")));
        }

        await from.Client.CallAsync(EtcdMethods.DeleteRange, new DeleteRangeRequest { Key = Bytes("p/k/"), RangeEnd = Bytes("p/k0") });
        await to.VerifyAsync(from, "p/", mirror);

        for (long revision = start; revision <= await to.RevisionAsync(); revision++)
        {
            Assert.Equal((0, 0), (await to.CountAsync("p/k/", revision) % 50_000, await to.CountAsync("p/long/", revision) % 3));
        }

        Assert.DoesNotContain("incomplete until", mirror.Output);
        output.WriteLine(mirror.Output);
    }

    [Fact]
    public async Task Mirror_MillionKeysUnderWritesAndCompactions_ResumesItsFirstCopy()
    {
        const int Keys = 1_000_000;
        using Cell from = await Cell.StartAsync();
        using Cell to = await Cell.StartAsync();
        foreach (int[] some in Enumerable.Range(0, Keys).Chunk(20_000))
        {
            await from.WriteAsync(some.Select(i => Cell.Put($"bank/filler/{i:000000000000}", new string('v', 100))));
        }

        using CancellationTokenSource end = new();
        Task writing = TransferAsync(from, end.Token);
        Stopwatch clock = Stopwatch.StartNew();
        using (ServerProcess killed = ServerProcess.StartProgram(to.Mirror(from, "bank/")))
        {
            await Eventually.HoldsAsync("a part is copied", async () => await to.CountAsync("bank/") > Keys / 10, () => killed.Output);
        }

        Assert.InRange((await to.StatusAsync("bank/")).Number("keysLeft"), 1, Keys * 0.91);
        Assert.Equal(3, (await Programs.TryRunAsync([.. Programs.Kvctl, "mirror", "promote", "--endpoints", to.Endpoints, "--prefix", "bank/"])).Code);
        long resumedAt = await from.RevisionAsync();
        using ServerProcess mirror = ServerProcess.StartProgram(to.Mirror(from, "bank/"));
        await Eventually.HoldsAsync("half is copied", async () => await to.CountAsync("bank/") > Keys / 2, () => mirror.Output);
        await from.Client.CallAsync(EtcdMethods.Compact, new CompactionRequest { Revision = resumedAt });
        await Programs.RunAsync(to.Mirror(from, "bank/", "status", "--wait", "5m"));
        string[] process = await File.ReadAllLinesAsync($"/proc/{mirror.Id}/status");
        output.WriteLine($"copied in {clock.Elapsed.TotalSeconds:0} s; {process.First(line => line.Contains("HWM"))}");
        await end.CancelAsync();
        await writing;

        await to.VerifyAsync(from, "bank/", mirror);
        Assert.DoesNotContain("comparing", mirror.Output);
        Assert.Equal(1, (await to.Client.ListAsync("bank/filler/000000000000")).Kvs![0].Version);
    }

    [Fact]
    public async Task Mirror_FullQuotaCompactionAndForeignWrite_WaitsRecoversAndStops()
    {
        using Cell from = await Cell.StartAsync();
        using Cell to = await Cell.StartAsync();
        await Programs.RunAsync([.. Programs.Kvctl, "settings", "set", "quotaBytes=64KiB", "--endpoints", to.Endpoints]);
        await from.WriteAsync(Cell.Put("p/gone", "1"), Cell.Put("p/long", new string('v', 100_000)));
        using (ServerProcess waiting = ServerProcess.StartProgram(to.Mirror(from, "p/")))
        {
            await waiting.PrintsAsync("retrying");
            await Programs.RunAsync([.. Programs.Kvctl, "settings", "set", "quotaBytes=1GiB", "--endpoints", to.Endpoints]);
            await to.VerifyAsync(from, "p/", waiting);
        }

        await from.Client.CallAsync(EtcdMethods.DeleteRange, new DeleteRangeRequest { Key = Bytes("p/gone") });
        for (int i = 0; i < 20; i++)
        {
            await from.Client.PutAsync($"p/{i}", new string('v', 1 << 20));
        }

        await Programs.RunAsync([.. Programs.Kvctl, "compact", $"{await from.RevisionAsync()}", "--endpoints", from.Endpoints]);
        await Eventually.HoldsAsync("the history is dropped", async () =>
        {
            using var watch = from.Client.Open(EtcdMethods.Watch);
            await watch.CreateAsync(new WatchCreateRequest { Key = Bytes("p/gone"), StartRevision = 3 });
            await watch.NextAsync();
            return (await watch.NextAsync()).Canceled;
        });
        (int code, string refusal) = await Programs.TryRunAsync(to.Mirror(from, "p/"));
        Assert.True(code == 3 && refusal.Contains("--allow-split") && await to.CountAsync("p/") == 2, refusal);
        using ServerProcess mirror = ServerProcess.StartProgram(to.Mirror(from, "p/", "--allow-split"));
        await to.VerifyAsync(from, "p/", mirror);

        await to.Client.PutAsync("p/foreign", "1");
        Assert.Equal(3, await mirror.ExitCodeAsync());
        Assert.Equal("diverged", (await to.StatusAsync("p/")).Text("state"));
        Assert.Equal(6, (await Programs.TryRunAsync(to.Mirror(from, "p/", "verify"))).Code);
    }

    [Fact]
    public async Task Check_WithAMirrorAndFaults_Passes()
    {
        using Cell from = await Cell.StartAsync(3, "--enable-fault-injection");
        using Cell to = await Cell.StartAsync();

        string report = await Programs.RunAsync([
            .. Programs.Kvctl, "check", "--endpoints", from.Endpoints, "--mirror-to", to.Endpoints, "--chaos", "partition,oneway", "--duration", "15s",
            "--rate", "300", "--report", Path.Combine(from.Cluster.Directory, "report.html")]);

        output.WriteLine(report);
        Assert.Contains("comparisons of the mirror", report);
        Assert.Equal((0, 0), (await to.CountAsync("check/"), await to.CountAsync("__mirror/")));
    }

    /// <summary>Puts a group of three accounts, with balances that add up to 0.</summary>
    private static IEnumerable<RequestOp> Balances(Random random, int group)
    {
        int[] amounts = [random.Next(-1000, 1000), random.Next(-1000, 1000)];
        return amounts.Append(-amounts.Sum()).Select((amount, i) => Cell.Put($"bank/{(3 * group) + i:000}", $"{amount}"));
    }

    /// <summary>Rewrites one group of accounts at a time, and sometimes all of them.</summary>
    private static async Task TransferAsync(Cell cell, CancellationToken end)
    {
        Random random = new(2);
        for (int i = 0; !end.IsCancellationRequested; i++)
        {
            IEnumerable<int> groups = i % 50 == 0 ? Enumerable.Range(0, Accounts / 3) : [random.Next(Accounts / 3)];
            await TryWriteAsync(cell, groups.SelectMany(group => Balances(random, group)));
            await Eventually.PassAsync(TimeSpan.FromMilliseconds(20));
        }
    }

    private static async Task<bool> TryWriteAsync(Cell cell, IEnumerable<RequestOp> operations)
    {
        try
        {
            return (await cell.WriteAsync(operations)).Succeeded;
        }
        catch (RpcException)
        {
            return false;
        }
    }
}

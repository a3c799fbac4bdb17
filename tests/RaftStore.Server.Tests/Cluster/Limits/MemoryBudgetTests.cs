using System.Net;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using RaftStore.Cluster.Hosting;
using RaftStore.Cluster.Limits;
using RaftStore.Kv;
using RaftStore.Server.Connections;

namespace RaftStore.Cluster.Tests.Limits;

public sealed class MemoryBudgetTests
{
    private const long MiB = 1 << 20;
    private const string Marker = "with RAFTSTORE_UPDATE_REFERENCE=1. -->\n\n";

    [Theory]
    [InlineData(128, 32)]
    [InlineData(512, 288)]
    [InlineData(1024, 672)]
    [InlineData(16_384, 12_192)]
    public void Quota_OfABudget_IsAsDocumented(long budgetMiB, long quotaMiB) =>
        Assert.Equal(quotaMiB << 20, new MemoryBudget(budgetMiB << 20, Supervisors.Strict()).QuotaBytes);

    [Theory]
    [InlineData(288, 330, 20, false, false)]
    [InlineData(8192, 280, 20, false, false)]
    [InlineData(8192, 280, 20, true, true)]
    [InlineData(8192, 300, 20, false, true)]
    [InlineData(288, 300, 190, false, true)]
    public void Memory_IsLowOnlyIfTheQuotaDoesNotProtectIt(
        long quotaMiB,
        long storeMiB,
        long heapMiB,
        bool wasLow,
        bool isLow
    ) =>
        Assert.Equal(
            isLow,
            MemoryMonitor.IsLow(
                new(512 << 20, Supervisors.Strict()),
                new KvLimits { QuotaBytes = quotaMiB << 20 },
                storeMiB << 20,
                heapMiB << 20,
                wasLow
            )
        );

    // The budget of 384 MiB is the default in a container of 512 MiB.
    [Theory]
    [InlineData(400, 199, false)]
    [InlineData(400, 200, true)]
    [InlineData(432, 5000, false)]
    public void Collection_AfterALongPause_RunsInTheBackgroundUnlessMemoryRunsOut(
        long residentMiB,
        long pauseMs,
        bool isInBackground
    ) =>
        Assert.Equal(
            isInBackground,
            MemoryMonitor.MayCollectInBackground(new(384 << 20, Supervisors.Strict()), residentMiB << 20, pauseMs)
        );

    [Fact]
    public void Shares_OfAnyTotalAndStore_AddUp()
    {
        for (long totalBytes = 128 * MiB; totalBytes <= 65_536 * MiB; totalBytes += totalBytes / 64)
        {
            MemoryShares empty = new(totalBytes, 0);
            for (int eighths = 0; eighths <= 8; eighths++)
            {
                MemoryShares shares = empty with { StoreBytes = empty.MaxStore * eighths / 8 };
                MemoryShares raised = shares with { MaxValueBytes = HardLimits.MaxValueBytes };

                Assert.InRange(
                    shares.Parts.Sum(part => part.Bytes),
                    0,
                    totalBytes + (totalBytes < 512 * MiB ? 9 * MiB : 0)
                );
                Assert.InRange(
                    raised.Parts.Sum(part => part.Bytes),
                    0,
                    totalBytes + (totalBytes < 4096 * MiB ? 44 * MiB : 0)
                );
                Assert.All(shares.Parts, part => Assert.True(part.Bytes > 0 || part.Name == "store", part.Name));
                Assert.InRange(shares.MaxPermit, 6L * new KvLimits().MaxValueBytes, shares.Shared);
                Assert.InRange(raised.MaxPermit, 2L * HardLimits.MaxResultBytes, raised.Shared);
                Assert.True(shares.Queued > HardLimits.MaxValueBytes + HardLimits.MaxKeyBytes);
            }
        }
    }

    [Theory]
    [InlineData(512, 0)]
    [InlineData(512, 8)]
    [InlineData(1024, 7)]
    [InlineData(1024, 8)]
    public void Limiters_ManyClientsTakeAllTheyCan_StayWithinTheTotal(long totalMiB, int storeEighths)
    {
        MemoryBudget budget = new(totalMiB * MiB, Supervisors.Strict(new FakeTimeProvider()));
        MemoryShares shares = new(budget.TotalBytes, budget.MaxStoreBytes * storeEighths / 8);
        budget.ReportStore(shares.StoreBytes);
        MemoryLimiter[] limiters =
        [
            budget.Requests,
            budget.Responses,
            budget.Watches,
            budget.SendBuffers,
            budget.Streams,
        ];
        for (long bytes = budget.Requests.MaxPermitBytes; bytes > 64 << 10; bytes /= 2)
        {
            while (Array.Exists(limiters, limiter => limiter.TryAcquire(new object(), bytes) is not null)) { }
        }

        string[] others = ["program", "store", "log", "waiting writes", "watch backlog", "connections"];
        long usedBytes =
            limiters.Sum(limiter => limiter.UsedBytes)
            + shares.Parts.Where(part => others.Contains(part.Name)).Sum(part => part.Bytes);
        Assert.InRange(usedBytes, budget.TotalBytes / 64 * 63, budget.TotalBytes);
    }

    [Fact]
    public void Streams_BesideManyGreedyClients_LeaveAModestOneAFew()
    {
        MemoryLimiter streams = new MemoryBudget(512 * MiB, Supervisors.Strict(new FakeTimeProvider())).Streams;
        for (int greedy = 0; greedy < 8; greedy++)
        {
            while (streams.TryAcquire($"greedy {greedy}", 2 << 10) is not null) { }
        }

        Assert.All(Enumerable.Range(0, 4), _ => Assert.NotNull(streams.TryAcquire("modest", 14 << 10)));
    }

    [Fact]
    public void LargestPermit_OfAFullNode_FollowsTheLargestValue()
    {
        MemoryBudget budget = new(128 * MiB, Supervisors.Strict());
        budget.ReportStore(budget.MaxStoreBytes);
        Assert.True(budget.Responses.MaxPermitBytes < HardLimits.MaxValueBytes);

        budget.ReportStore(budget.MaxStoreBytes, HardLimits.MaxValueBytes);

        Assert.NotNull(budget.Responses.TryAcquire("client", 2L * HardLimits.MaxResultBytes));
        Assert.True(budget.Responses.MaxPermitBytes > 2L * HardLimits.MaxResultBytes);
    }

    [Fact]
    public void Store_Grows_TakesBackWhatClientsBorrowedAndClosesNothing()
    {
        MemoryBudget budget = new(512 * MiB, Supervisors.Strict());
        ConnectionLimiter connections = new(NullLogger.Instance);
        budget.Resized += () => connections.Resize((int)budget.MaxConnections, "--max-memory");
        budget.ReportStore(0);
        long responseBytes = budget.Responses.CapacityBytes;
        DefaultConnectionContext[] open =
        [
            .. Enumerable.Range(0, connections.Limit).Select(_ => new DefaultConnectionContext()),
        ];
        Assert.All(open, connection =>
            Assert.NotNull(
                connections.TryAcquire(connection, connection == open[0] ? IPAddress.Any : IPAddress.Loopback)
            )
        );

        budget.ReportStore(budget.QuotaBytes);

        Assert.InRange(budget.Responses.CapacityBytes, 1, responseBytes / 2);
        Assert.InRange(connections.Limit, 1, open.Length / 2);
        Assert.Equal(open.Length, connections.Count);
    }

    /// <summary>With <c>RAFTSTORE_UPDATE_REFERENCE=1</c>, this test rewrites the table.</summary>
    [Fact]
    public void ReferenceTable_OfTheShares_IsCurrent()
    {
        long[] totalsMiB = [128, 256, 512, 768, 1024, 4096];
        (MemoryShares Empty, MemoryShares Full)[] columns =
        [
            .. totalsMiB
                .Select(total => new MemoryShares(total * MiB, 0))
                .Select(empty => (empty, empty with { StoreBytes = empty.Quota })),
        ];
        string[] rows =
        [
            $"| `--max-memory` | {string.Join(" | ", totalsMiB)} |",
            "| --- |" + string.Concat(totalsMiB.Select(_ => " ---: |")),
            .. columns[0]
                .Empty.Parts.Select((part, index) => Row(part.Name, shares => shares.Parts[index].Bytes / (double)MiB)),
            Row("**sum**", shares => shares.Parts.Sum(part => part.Bytes) / (double)MiB),
            Row("largest permit", shares => shares.MaxPermit / (double)MiB),
            Row("number of connections", shares => shares.MaxConnections),
            Row("the same with TLS", shares => shares.MaxTlsConnections),
        ];
        string path = Path.Combine(Repository.Root, "docs", "reference", "limits.md");
        string page = File.ReadAllText(path);
        int start = page.IndexOf(Marker) + Marker.Length;
        string expected = page[..start] + string.Join('\n', rows) + page[page.IndexOf("\n\n", start)..];
        if (Environment.GetEnvironmentVariable("RAFTSTORE_UPDATE_REFERENCE") == "1")
        {
            File.WriteAllText(path, expected);
        }

        Assert.Equal(expected, File.ReadAllText(path));

        string Row(string name, Func<MemoryShares, double> of) =>
            $"| {name} | "
            + string.Join(
                " | ",
                columns.Select(column =>
                    string.Join(" / ", new[] { of(column.Empty), of(column.Full) }.Select(Format).Distinct())
                )
            )
            + " |";

        static string Format(double number) => number.ToString(number < 10 ? "0.#" : "0");
    }
}

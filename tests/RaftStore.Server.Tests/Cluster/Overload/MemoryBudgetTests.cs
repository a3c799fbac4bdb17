using RaftStore.Cluster.Hosting;
using RaftStore.Cluster.Overload;
using RaftStore.Kv;
using RaftStore.Server.Tests.Support;

namespace RaftStore.Cluster.Tests.Overload;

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
        Assert.Equal(quotaMiB << 20, new MemoryShares(budgetMiB << 20, StoreBytes: 0).Quota);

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
                Budgets.Create(512 << 20),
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
            MemoryMonitor.MayCollectInBackground(Budgets.Create(384 << 20), residentMiB << 20, pauseMs)
        );

    [Fact]
    public void Shares_OfAnyTotalAndStore_AddUp()
    {
        for (long totalBytes = 128 * MiB; totalBytes <= 65_536 * MiB; totalBytes += totalBytes / 64)
        {
            MemoryShares empty = new(totalBytes, 0);
            for (int eighths = 0; eighths <= 8; eighths++)
            {
                MemoryShares shares = empty with { StoreBytes = empty.Quota * eighths / 8 };
                MemoryShares raised = shares with { MaxValueBytes = HardLimits.MaxValueBytes };

                Assert.InRange(Sum(shares), 0, totalBytes + (totalBytes < 256 * MiB ? 7 * MiB : 0));
                Assert.InRange(Sum(raised), 0, totalBytes + (totalBytes < 1024 * MiB ? 48 * MiB : 0));
                Assert.InRange(shares.MaxPermit, 6L * new KvLimits().MaxValueBytes, shares.Transfers);
                Assert.InRange(raised.MaxPermit, 2L * HardLimits.MaxResultBytes, raised.Transfers);
                Assert.True(shares.Queued > HardLimits.MaxValueBytes + HardLimits.MaxKeyBytes);
            }
        }

        static long Sum(MemoryShares shares) =>
            MemoryShares.Program + shares.StoreBytes + shares.Log + shares.Resident + shares.Transfers;
    }

    [Fact]
    public void FullNode_OfOneGibibyte_TakesAFleetOfOneAccount()
    {
        const int Agents = 1500;
        MemoryBudget budget = Budgets.Create(1024 * MiB);
        budget.ReportStore(budget.Shares.MaxStore);

        for (int agent = 0; agent < Agents; agent++)
        {
            ConnectionMemory connection = new(budget, Budgets.Account("fleet"));
            connection.Open(MemoryShares.ConnectionPrice(hasTls: true));

            // Two streams whose headers have a JWT, and a watch.
            Assert.NotNull(connection.TryAcquire(MemoryUse.Watch, (2 * (15 << 10)) + (2 << 10)));
        }

        Assert.InRange(budget.Shares.MaxConnections(hasTls: true), Agents, 2 * Agents);
    }

    [Fact]
    public void LargestPermit_OfAFullNode_FollowsTheLargestValue()
    {
        MemoryBudget budget = Budgets.Create(128 * MiB);
        ConnectionMemory connection = new(budget, Budgets.Account("client"));
        budget.ReportStore(budget.Shares.MaxStore);
        Assert.Null(connection.TryAcquire(MemoryUse.Response, HardLimits.MaxValueBytes));

        budget.ReportStore(budget.Shares.MaxStore, HardLimits.MaxValueBytes);

        Assert.NotNull(connection.TryAcquire(MemoryUse.Response, 2L * HardLimits.MaxResultBytes));
    }

    [Fact]
    public void Store_Grows_TakesBackWhatClientsBorrowedFromTheLargest()
    {
        MemoryBudget budget = Budgets.Create(512 * MiB);
        ConnectionMemory greedy = new(budget, Budgets.Account("greedy"));
        ConnectionMemory modest = new(budget, Budgets.Account("modest"));
        greedy.Open(budget.Resident.CapacityBytes / 4 * 3);
        modest.Open(MiB);

        budget.ReportStore(budget.Shares.Quota);

        Assert.Equal((true, false), (greedy.IsEvicted, modest.IsEvicted));
    }

    /// <summary>With <c>RAFTSTORE_UPDATE_REFERENCE=1</c>, this test rewrites the table.</summary>
    [Fact]
    public void ReferenceTable_OfTheShares_IsCurrent()
    {
        long[] totalsMiB = [128, 256, 512, 1024, 4096];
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
            Row("store", shares => shares.StoreBytes / (double)MiB),
            Row("program and log", shares => (MemoryShares.Program + shares.Log) / (double)MiB),
            Row("resident pool", shares => shares.Resident / (double)MiB),
            Row("transfer pool", shares => shares.Transfers / (double)MiB),
            Row("largest request or response", shares => shares.MaxPermit / (double)MiB),
            Row("number of connections", shares => shares.MaxConnections(hasTls: false)),
            Row("the same with TLS", shares => shares.MaxConnections(hasTls: true)),
        ];
        string path = Path.Combine(Repository.Root, "docs", "reference", "overload.md");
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

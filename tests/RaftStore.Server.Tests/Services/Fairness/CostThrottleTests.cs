using Grpc.Core;
using Microsoft.Extensions.Time.Testing;
using RaftStore.Etcd;
using RaftStore.Services.Fairness;
using RaftStore.Simulation;
using RaftStore.Simulation.Http;
using static RaftStore.TestKit.EtcdCaller;

namespace RaftStore.Services.Tests.Fairness;

/// <summary>The rate at which clients may make every node repeat their work. All tests run in virtual time.</summary>
public sealed class CostThrottleTests
{
    private const int CostPerSecond = 3_000_000;

    private const int Keys = 1000;

    /// <summary>
    /// What one comparison of <see cref="Comparing"/> costs: ten for each key, and ten more for each KiB of the
    /// operand.
    /// </summary>
    private const int CostPerCompare = Keys * 10 * (1 + OperandKiB);

    private const int OperandKiB = 9;

    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    private readonly FakeTimeProvider _time = new();

    [Fact]
    public void Client_AfterALongIdleTime_MayOweOnlyOneSecond()
    {
        CostThrottle throttle = new(_time);
        throttle.Charge("greedy", Second);
        _time.Advance(60 * Second);

        throttle.Charge("greedy", Second);
        Assert.Equal(TimeSpan.Zero, throttle.WaitOf("greedy"));
        throttle.Charge("greedy", 3 * Second);

        Assert.Equal(3 * Second, throttle.WaitOf("greedy"));
        Assert.Equal(TimeSpan.Zero, throttle.WaitOf("modest"));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(20)]
    public void Clients_HoweverMany_ShareOneRateEqually(int clients)
    {
        CostThrottle throttle = new(_time);
        int[] served = new int[clients];
        for (int step = 0; step < 60_000; step++)
        {
            for (int client = 0; client < clients; client++)
            {
                if (throttle.WaitOf($"{client}") == TimeSpan.Zero)
                {
                    served[client]++;
                    throttle.Charge($"{client}", Second / 100);
                }
            }

            _time.Advance(Second / 1000);
        }

        Assert.All(served, count => Assert.InRange(count, 6000 / clients, 6600 / clients));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public void Comparisons_FloodAFollower_AreAppliedAtTheRate(int callers) =>
        SimulatedCluster.Run(nodes: 3, async cluster =>
        {
            const int Compares = 5,
                Calls = 24;
            GrpcCaller etcd = cluster.Grpc(cluster.Nodes.First(node => node != cluster.Leader));
            await FillAsync(etcd);
            DateTimeOffset start = cluster.TimeOfDay;

            await Task.WhenAll(
                Enumerable
                    .Range(0, callers)
                    .Select(async _ =>
                    {
                        for (int call = 0; call < Calls / callers; call++)
                        {
                            Assert.True((await etcd.CallAsync(EtcdMethods.Txn, Comparing(Compares))).Succeeded);
                        }
                    })
            );

            // The first second's worth does not wait, and those in flight at the end are paid for later.
            double seconds = (double)Calls * Compares * CostPerCompare / CostPerSecond;
            Assert.InRange((cluster.TimeOfDay - start).TotalSeconds, seconds - 2, seconds);
        });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Comparisons_AllSentBeforeAnyIsCharged_AreRefusedBeyondTheRate(bool disablesFairQueuing) =>
        SimulatedCluster.Run(
            nodes: 1,
            flags => flags with { DisablesFairQueuing = disablesFairQueuing },
            async cluster =>
            {
                GrpcCaller etcd = cluster.Grpc();
                await FillAsync(etcd);
                TxnRequest costly = Comparing(times: CostPerSecond / CostPerCompare);

                Exception?[] failures = await Task.WhenAll(
                    Enumerable
                        .Range(0, 12)
                        .Select(async _ => await Record.ExceptionAsync(() => etcd.CallAsync(EtcdMethods.Txn, costly)))
                );

                Assert.Equal(disablesFairQueuing, failures.All(failure => failure is null));
                Assert.All(failures.OfType<Exception>(), failure =>
                    Assert.Equal(StatusCode.ResourceExhausted, Assert.IsType<RpcException>(failure).StatusCode)
                );
                RangeResponse written = await etcd.CallAsync(EtcdMethods.Range, new RangeRequest { Key = Bytes("y") });
                Assert.Equal(failures.Count(failure => failure is null), written.Kvs![0].Version);
                Assert.All(cluster.Nodes[0].Host!.Fairness.Levels, level => Assert.Equal(0, level.Load.UsedSeats));
            }
        );

    private static RequestOp Put(string key) => new() { RequestPut = new() { Key = Bytes(key) } };

    private static async Task FillAsync(GrpcCaller etcd)
    {
        foreach (int[] keys in Enumerable.Range(0, Keys).Chunk(100))
        {
            await etcd.CallAsync(
                EtcdMethods.Txn,
                new TxnRequest { Success = [.. keys.Select(key => Put($"k/{key}"))] }
            );
        }
    }

    /// <summary>Writes the key <c>y</c> after comparing the values of <see cref="FillAsync"/>.</summary>
    private static TxnRequest Comparing(int times)
    {
        Compare differs = new()
        {
            Key = Bytes("k"),
            RangeEnd = Bytes("l"),
            Target = CompareTarget.Value,
            Result = CompareResult.NotEqual,
            Value = new byte[OperandKiB << 10],
        };
        return new TxnRequest { Compare = [.. Enumerable.Repeat(differs, times)], Success = [Put("y")] };
    }
}

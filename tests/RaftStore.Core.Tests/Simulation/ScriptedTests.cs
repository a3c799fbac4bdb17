using System.Net;
using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Kv.Commands;
using RaftStore.Raft;
using RaftStore.Simulation.Faults;
using RaftStore.Simulation.Http;
using RaftStore.Simulation.Invariants;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Scenarios;
using RaftStore.Storage.Files;

namespace RaftStore.Simulation.Tests;

/// <summary>
/// Situations that random faults cause only rarely. Each test brings its situation about, and asserts that it has. A
/// broken rule is an exception.
/// </summary>
public sealed class ScriptedTests
{
    private const long MaxWaitMs = 30_000;

    // Defect: the snapshot had the members that the node was told when it joined, which belong to a later entry.
    [Fact]
    public void NewMember_SnapshotIsDueWhileItCatchesUp_SavesNoneWithLaterMembers()
    {
        SimulatedWorld world = Start(new FaultProfile { CatchUpBytes = 1 << 10 });
        ConvergedCluster cluster = new(world);
        for (int i = 0; i < 40; i++)
        {
            Assert.True(cluster.PutsWithin(MaxWaitMs, world.Leader!, valueBytes: 2 << 10));
        }

        SimulatedMachine joiner = world.AddMachine();
        joiner.SnapshotLogBytes = 4 << 10;
        world.Membership.Join(joiner, autoPromote: true, NodeId.None);

        // Thirty puts are worth several snapshots, and the entry that adds the node is still to come.
        Assert.True(
            world.Within(MaxWaitMs, () =>
                joiner.Replica is { View.Revision: > 30 and < 40, Counters.SnapshotsInstalled: 0 }
            )
        );
        Assert.Equal(0, joiner.Replica!.Counters.SnapshotsTaken);
        world.Settle();
        Assert.True(world.Within(MaxWaitMs, () => joiner.Replica!.Counters.SnapshotsTaken > 0));
    }

    // Defect: the node ignored the token, and the write was then refused as unauthenticated.
    [Fact]
    public void Token_NodeDoesNotKnowOfAuthenticationYet_IsNotIgnored() =>
        SimulatedCluster.Run(nodes: 3, async cluster =>
        {
            GrpcCaller etcd = cluster.Grpc(cluster.Leader);
            SimulatedMachine behind = cluster.Nodes.First(node => node != cluster.Leader);
            await etcd.CallAsync(EtcdMethods.UserAdd, new AuthNameRequest { Name = "root", Password = "secret" });
            await etcd.CallAsync(EtcdMethods.UserGrantRole, new UserGrantRoleRequest { User = "root", Role = "root" });
            await cluster.DelayAsync(TimeSpan.FromSeconds(1));
            behind.Kill("killed");
            await etcd.CallAsync(EtcdMethods.AuthEnable, new EmptyRequest());
            AuthenticateResponse login = await etcd.CallAsync(
                EtcdMethods.Authenticate,
                new AuthenticateRequest { Name = "root", Password = "secret" }
            );
            cluster.Isolate(behind);
            behind.Start();
            Assert.False(behind.Services!.Permissions.Rules!.IsEnabled);

            // The node catches up just after it has given up asking the leader about the token. A put is refused
            // before its token is read, but a transfer must also work on a node that does not serve.
            Task put = cluster
                .Grpc(behind, login.Token)
                .CallAsync(EtcdMethods.Put, new PutRequest { Key = "key"u8.ToArray() });
            using HttpClient http = cluster.Http(behind);
            http.DefaultRequestHeaders.Authorization = new("Bearer", login.Token);
            using StringContent body = new("{}");
            Task<HttpResponseMessage> transfer = http.PostAsync("/v1/cluster/transfer", body);
            await cluster.DelayAsync(TimeSpan.FromMilliseconds(behind.Services.Settings.RequestTimeoutMs + 100));
            cluster.Heal();

            Assert.Equal(StatusCode.Unavailable, (await Assert.ThrowsAsync<RpcException>(() => put)).StatusCode);
            Assert.Equal(HttpStatusCode.ServiceUnavailable, (await transfer).StatusCode);
        });

    // Defect: the node responded that the password was wrong, so the client did not try another node.
    [Fact]
    public void Password_NodeDoesNotKnowTheUserYet_IsNotCalledWrong() => SimulatedCluster.Run(nodes: 3, async cluster =>
        {
            GrpcCaller etcd = cluster.Grpc(cluster.Leader);
            SimulatedMachine behind = cluster.Nodes.First(node => node != cluster.Leader);
            cluster.Isolate(behind);
            await etcd.CallAsync(EtcdMethods.UserAdd, new AuthNameRequest { Name = "root", Password = "secret" });
            await etcd.CallAsync(EtcdMethods.UserGrantRole, new UserGrantRoleRequest { User = "root", Role = "root" });
            await etcd.CallAsync(EtcdMethods.AuthEnable, new EmptyRequest());
            Assert.Null(behind.Services!.Permissions.Rules!.FindUser("root"));

            Assert.Equal(HttpStatusCode.ServiceUnavailable, await GetAsync("root:secret"u8.ToArray()));

            cluster.Heal();
            await cluster.UntilAsync(async () => await GetAsync("root:secret"u8.ToArray()) == HttpStatusCode.NotFound);
            Assert.Equal(HttpStatusCode.Unauthorized, await GetAsync("root:wrong"u8.ToArray()));

            async Task<HttpStatusCode> GetAsync(byte[] credentials)
            {
                using HttpClient http = cluster.Http(behind);
                http.DefaultRequestHeaders.Authorization = new("Basic", Convert.ToBase64String(credentials));
                using HttpResponseMessage response = await http.GetAsync("/v1/kv/key");
                return response.StatusCode;
            }
        });

    // Defect: only a client's read counted as contact. So a node that /readyz had found ready refused watches and stale
    // reads until later heartbeats.
    [Fact]
    public void StaleRead_NodeHasOnlyConfirmedARead_IsServed()
    {
        ServiceProfile services = new(
            HasMachineFaults: false,
            HasAccounts: false,
            HostileTenants: 0,
            Logins: 0,
            CompactEveryMs: 0
        );

        // With many seeds, a heartbeat makes the node fresh before its read is confirmed. Those show nothing.
        for (ulong seed = 1; seed <= 100; seed++)
        {
            SimulatedWorld world = Start(new FaultProfile { Services = services }, seed);
            SimulatedMachine follower = world.Machines.First(machine => machine != world.Leader);
            follower.Kill("killed");
            follower.Start();
            Assert.NotNull(follower.Services!.Permissions.CheckCaughtUp());

            _ = follower.Replica!.ConfirmReadAsync(follower.NowMs + MaxWaitMs).AsTask();
            Assert.True(world.Within(MaxWaitMs, () => follower.Replica.Counters.ConfirmedReads > 0));
            if (follower.Replica.Status.FreshAsOfMs < 0)
            {
                Assert.Null(follower.Services.Permissions.CheckCaughtUp());
                return;
            }
        }

        Assert.Fail("With every seed, the node was fresh before its read was confirmed.");
    }

    // Defect: a watch's periodic notification followed a newer one for the whole stream, so the client's revision went
    // back.
    [Fact]
    public void Progress_WatchIsStillInItsHistory_DoesNotGoBack() =>
        SimulatedCluster.Run(
            nodes: 1,
            flags => flags with { EtcdProgressMs = 1 },
            async cluster =>
            {
                GrpcCaller etcd = cluster.Grpc();
                TxnRequest puts = new() { Success = [] };
                for (int i = 0; i < 128; i++)
                {
                    puts.Success.Add(new RequestOp { RequestPut = new PutRequest { Key = new byte[] { 1, (byte)i } } });
                }

                // One read of the history scans 100,000 changes, so a watch needs two for these.
                long latest = 0;
                for (int i = 0; i < 800; i++)
                {
                    latest = (await etcd.CallAsync(EtcdMethods.Txn, puts)).Header!.Revision;
                }

                using var stream = etcd.Open(EtcdMethods.Watch, new WatchRequest { ProgressRequest = new() });
                Assert.Equal(latest, (await stream.ReadAsync())!.Header!.Revision);

                // The watches take turns. That lasts longer than the interval, so notifications are due when the last
                // ones end their first read.
                HashSet<long> waiting = [.. Enumerable.Range(1, 100)];
                foreach (long id in waiting)
                {
                    stream.Write(
                        new WatchRequest
                        {
                            CreateRequest = new()
                            {
                                Key = "quiet"u8.ToArray(),
                                WatchId = id,
                                StartRevision = 1,
                                ProgressNotify = true,
                            },
                        }
                    );
                }

                while (waiting.Count > 0)
                {
                    WatchResponse response = (await stream.ReadAsync())!;
                    Assert.Equal(latest, response.Header!.Revision);
                    if (!response.Created)
                    {
                        waiting.Remove(response.WatchId);
                    }
                }
            }
        );

    // Defect of the simulator: the process ended only after everything had been healed, and nobody started it again.
    [Fact]
    public void Heal_FileSystemGaveUpDuringAPause_StartsTheNodeAgain()
    {
        SimulatedWorld world = Start(new FaultProfile());
        SimulatedMachine paused = world.Machines[0];
        paused.Pause();
        paused.Disk.FailAfter(1);
        Assert.Throws<StorageIoException>(() => paused.Disk.SyncDirectory(SimulatedMachine.DataPath));
        Assert.True(paused.Disk.HasGivenUp);

        world.Heal();

        Assert.True(new ConvergedCluster(world).PutsWithin(MaxWaitMs, paused, valueBytes: 1));
        world.Settle();
    }

    // Defect of the simulator: it expected the machine to lead, although it may refuse to start.
    [Fact]
    public void CheckOfPriorities_PreferredMachineIsDamaged_DoesNotRestartIt()
    {
        SimulatedWorld world = Start(new FaultProfile());
        SimulatedMachine damaged = world.Machines[0];
        damaged.IsDamaged = true;
        int incarnation = damaged.Incarnation;

        new SlowLeaderFault(world).CheckPolicy(damaged);

        Assert.Equal(incarnation, damaged.Incarnation);
    }

    // Defect of the simulator: it expected the node to remember that term. Only some of these seeds restart the node at
    // once.
    [Fact]
    public void Damage_ProcessEndsBeforeItsTermIsDurable_DiskIsAccepted() =>
        Assert.Contains(Enumerable.Range(1, 50), seed =>
        {
            SimulatedWorld world = Start(new FaultProfile { Machines = 5 }, (ulong)seed);
            SimulatedMachine leader = world.Leader!;
            SimulatedMachine slow = world.Machines.First(machine => machine != leader);
            slow.DiskHangsUntilUs = world.Events.NowUs + (1000 * MaxWaitMs);
            leader.Kill("killed");
            Assert.True(
                world.Within(MaxWaitMs, () => slow.Replica!.Core.Term > world.Invariants.DurableHardState(slow).Term)
            );

            world.Disks.Rot(slow);

            return world.Coverage.Hits.ContainsKey("damaged disk repaired or harmless");
        });

    // Defect of the simulator: a recovery also applies such an entry, so its state differed from the machine's.
    [Fact]
    public void CheckOfRecovery_UncommittedEntryIsOnTheDisk_IgnoresThatMachine()
    {
        SimulatedWorld world = Start(new FaultProfile());
        SimulatedMachine leader = world.Leader!;
        world.Machines.Where(machine => machine != leader).ToList().ForEach(follower => follower.PowerCut());
        _ = leader.Replica!.WriteAsync(PutCommand.Encode("key"u8, "value"u8), leader.NowMs + MaxWaitMs).AsTask();
        Assert.True(world.Within(MaxWaitMs, () => leader.Replica.Core.DurableIndex > leader.Replica.Core.CommitIndex));

        new RecoveryInvariants(world).AtEnd();

        Assert.DoesNotContain("new cluster recovered", world.Coverage.Hits);
    }

    // Only about one ordinary run in 500 reaches this point.
    [Fact]
    public void Start_DiskWasDamagedInUse_KeepsWhatWasCommitted() => Assert.Contains(Enumerable.Range(1, 50), seed =>
        {
            SimulatedWorld world = Start(new FaultProfile(), (ulong)seed);
            SimulatedMachine victim = world.Machines[0];
            Assert.True(new ConvergedCluster(world).PutsWithin(MaxWaitMs, victim, valueBytes: 100));

            world.Disks.Rot(victim);
            if (victim.IsUp)
            {
                victim.Kill("killed");
                victim.Start();
            }

            return world.Coverage.Hits.ContainsKey(Assert.Single(CoveragePoints.Rare));
        });

    // Defect: a node refused initial members from its join until its next start. If all members had joined, a replaced
    // node with --cluster waited forever.
    [Fact]
    public void Nodes_HaveJustJoinedARestoredOne_RespondToInitialMembers() =>
        Assert.Contains(Enumerable.Range(1, 50), seed =>
        {
            SimulatedWorld world = new((ulong)seed, DeploymentScenario.Draw((ulong)seed));
            new DeploymentScenario(world).Run(faultyMs: 0);

            Assert.All(world.Deployment!.Originals, node =>
                Assert.True(node.Process!.Bootstrap is not null, $"{node} refuses initial members")
            );
            return world.Deployment.Originals.Any(node => node.Machine.Identity!.Instance != 0);
        });

    private static SimulatedWorld Start(FaultProfile profile, ulong seed = 1)
    {
        SimulatedWorld world = new(seed, profile);
        world.FormCluster();
        Assert.True(world.Within(MaxWaitMs, () => world.Leader is not null));
        world.Settle();
        return world;
    }
}

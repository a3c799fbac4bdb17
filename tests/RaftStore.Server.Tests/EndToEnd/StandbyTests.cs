using System.Security.Cryptography;

namespace RaftStore.EndToEnd.Tests;

/// <summary>A read replica that was removed for its silence stays recoverable while it joins again.</summary>
public sealed class StandbyTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Recover_BeforeTheReplicaHasJoinedAgain_GivesItsOldData(bool isEncrypted)
    {
        using TempDirectory keys = new();
        await File.WriteAllTextAsync(keys.PathOf("key"), RandomNumberGenerator.GetHexString(64));
        string[] keyFlags = isEncrypted ? ["--data-key-file", keys.PathOf("key")] : [];
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 1);
        using TestNode replica = await EvictedReplicaAsync(cluster, keyFlags);

        // It learns of its removal from the voter's peer port, but finds nobody to join.
        replica.Joins = $"http://127.0.0.1:{Ports.Next()}";
        replica.Start();
        await cluster.HoldsAsync("the data is set aside", () =>
            Task.FromResult(File.Exists(Path.Combine(SetAsidePath(replica), "identity.json")))
        );
        await replica.StopAsync();

        Assert.Contains("add --from-read-replica", await RecoverAsync(replica, exitCode: 3, keyFlags));
        Assert.Contains(
            SetAsidePath(replica),
            await RecoverAsync(replica, exitCode: 0, [.. keyFlags, "--from-read-replica"])
        );
        Assert.Equal("old", await ReadRecoveredAsync(cluster, replica, keyFlags));
    }

    [Fact]
    public async Task Replica_HasCaughtUpAgain_DeletesItsOldDataAndRecoversTheNew()
    {
        using LoopbackCluster cluster = await LoopbackCluster.StartAsync(Launchers.Any, 1);
        using TestNode replica = await EvictedReplicaAsync(cluster, []);
        string old = Path.Combine(cluster.Directory, "old");
        foreach (string file in Directory.GetFiles(replica.DataPath, "*", SearchOption.AllDirectories))
        {
            string copy = Path.Combine(old, Path.GetRelativePath(replica.DataPath, file));
            Directory.CreateDirectory(Path.GetDirectoryName(copy)!);
            File.Copy(file, copy);
        }

        await cluster.PutAsync(cluster.Nodes[0], "k", "new");

        replica.Start();
        Assert.Equal("new", (await cluster.GetAsync(replica, "k")).Value);
        await cluster.HoldsAsync("the old data is deleted", () =>
            Task.FromResult(!Directory.Exists(SetAsidePath(replica)))
        );
        await replica.StopAsync();

        // A crash just before that deletion leaves both copies.
        Directory.CreateDirectory(Path.Combine(old, "snapshots"));
        Directory.Move(old, SetAsidePath(replica));
        await RecoverAsync(replica, exitCode: 0, ["--from-read-replica"]);
        Assert.Equal("new", await ReadRecoveredAsync(cluster, replica, []));
    }

    private static string SetAsidePath(TestNode replica) => Path.Combine(replica.DataPath, "before-rejoin");

    /// <summary>Returns a stopped replica that has the key k, and does not know of its removal.</summary>
    private static async Task<TestNode> EvictedReplicaAsync(LoopbackCluster cluster, string[] flags)
    {
        TestNode voter = cluster.Nodes[0];
        await cluster.PutAsync(voter, "k", "old");
        cluster.ExtraArguments = ["--read-replica", .. flags];
        TestNode replica = new(cluster, "r1") { Joins = voter.ClientAddress };
        replica.Start();
        await cluster.GetAsync(replica, "k");
        await replica.StopAsync();
        await voter.Http.ExpectOkAsync(HttpMethod.Delete, "/v1/cluster/members/r1");
        return replica;
    }

    private static async Task<string> RecoverAsync(TestNode replica, int exitCode, string[] flags)
    {
        using IRunningProgram recover = Launchers.Any.Start(["recover", "--data", replica.DataPath, .. flags]);
        Assert.True(await recover.ExitCodeAsync() == exitCode, recover.Output);
        return recover.Output;
    }

    private static async Task<string?> ReadRecoveredAsync(LoopbackCluster cluster, TestNode replica, string[] flags)
    {
        await cluster.Nodes[0].StopAsync();
        using IRunningProgram recovered = Launchers.Any.Start([
            .. new[] { "--name", replica.Name, "--data", replica.DataPath },
            .. new[] { "--listen", replica.ClientAddress, "--peer-listen", replica.PeerAddress },
            .. flags,
        ]);
        return (await cluster.GetAsync(replica, "k")).Value;
    }
}

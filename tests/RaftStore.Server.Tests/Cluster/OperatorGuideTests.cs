namespace RaftStore.Cluster.Tests;

/// <summary>The bash blocks of the operators' pages, one after the other in one shell, succeed and print what the pages show.</summary>
public sealed class OperatorGuideTests
{
    [Fact]
    public Task TlsAndUsers_EveryExample_PrintsWhatIsShown() => FollowAsync("tls", "users");

    [Fact]
    [Trait("Category", "Extended")]
    public Task ReplaceRestoreAndRecover_WithTlsAndUsers_KeepTheKeys() => FollowAsync("tls", "users", "replace-node", "backups", "restore", "recover");

    [Fact]
    [Trait("Category", "Extended")]
    public Task CutTheNetwork_EveryExample_PrintsWhatIsShown()
    {
        int port = Ports.NextBase();
        string text = Repository.Read("docs/local-cluster.md")
            .Replace("scripts/cluster.sh", "kvctl cluster")
            .Replace(":7401", $":{port + 1}")
            .Replace(":7403", $":{port + 3}");
        return GuideShell.FollowAsync(text, $"""
            unset RAFTSTORE_ELECTION_TIMEOUT_MIN RAFTSTORE_ELECTION_TIMEOUT_MAX
            export DATA_DIR=$PWD/cluster BASE_PORT={port} RAFTSTORE='{ServerProgram.Command[^1]}' KVCTL_ENDPOINTS=http://127.0.0.1:{port + 1}
            trap 'kvctl cluster wipe' EXIT
            """);
    }

    private static Task FollowAsync(params string[] pages)
    {
        // At the end, the first key must still exist, and the load generator must accept the same CA and login.
        string text = string.Concat(pages.Select(page => Repository.Read($"docs/{page}.md")))
            + GuideShell.Example("kvctl bench put --clients 2 --duration 5s --warmup 0 >bench.txt 2>&1\nkvctl get greeting", "hello");
        return GuideShell.FollowAsync(text, "trap 'kill -9 $(cat n?.pid)' EXIT");
    }
}

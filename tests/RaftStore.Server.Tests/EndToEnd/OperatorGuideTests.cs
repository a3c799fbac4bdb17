namespace RaftStore.EndToEnd.Tests;

/// <summary>
/// The bash blocks of the operators' pages, one after the other in one shell, succeed and print what the pages show.
/// </summary>
[Trait("Category", "Processes")]
public sealed class OperatorGuideTests
{
    private const string StopNodes = "trap 'kill -9 $(cat n?.pid)' EXIT";

    private static string TlsAndUsers => Read("three-nodes-with-tls", "users-roles-and-tokens");

    [Fact]
    public Task ReleaseConfiguration_EveryExample_PrintsWhatIsShown() =>
        GuideShell.FollowAsync(Read("release-configuration"), StopNodes);

    [Fact]
    public Task TlsAndUsers_EveryExample_PrintsWhatIsShown() => FollowAsync(TlsAndUsers);

    [Fact]
    [Trait("Category", "Extended")]
    public Task ReplaceRestoreAndRecover_WithTlsAndUsers_KeepTheKeys() =>
        FollowAsync(
            TlsAndUsers
                + Read("add-and-replace-nodes", "back-up-and-restore")
                + Section("recover-from-a-disaster", "Recover from the loss")
        );

    [Fact]
    [Trait("Category", "Extended")]
    public Task Standby_PrimaryIsLost_BecomesAClusterWithItsUsersAndLeases()
    {
        string ada = GuideShell.Example(
            """
            export KVCTL_PASSWORD='another secret'
            kvctl --user ada get app/greeting; echo
            kvctl --user ada get greeting 2>/dev/null || echo "exit code $?"
            """,
            "hello\nexit code 7"
        );
        string lease = GuideShell.Example(
            """
            kvctl lease revoke $lease >/dev/null
            kvctl get app/worker 2>/dev/null || echo "exit code $?"
            """,
            "exit code 1"
        );

        // The old voters return, against the guide's advice.
        string revival = GuideShell.Example(
            """
            for i in 1 2 3; do mv n$i.lost data/n$i; sh node.sh $i; done
            for i in 1 2 3; do until curl -s --cacert certs/ca.crt https://127.0.0.1:744$i/readyz | grep -q superseded; do sleep 1; done; done
            kvctl put app/greeting new >/dev/null
            old='--user ada --endpoints https://127.0.0.1:7441'
            kvctl $old put app/greeting wrong >/dev/null 2>&1 || echo refused
            KVCTL_CLUSTER_ID= kvctl $old --timeout 2s get app/greeting 2>/dev/null || echo "exit code $?"
            kvctl get app/greeting
            """,
            "refused\nexit code 4\nnew"
        );
        string standby = Section("recover-from-a-disaster", "Keep a standby");
        return GuideShell.FollowAsync(TlsAndUsers + standby + ada + lease + revival, StopNodes);
    }

    [Fact]
    [Trait("Category", "Extended")]
    public Task QuarantinedNode_ReplacedOnItsOwnAddressWithTlsAndUsers_ServesAgain()
    {
        // A shell cannot corrupt a state, so it writes the marker. QuarantineTests starts from a real difference.
        const string Quarantine = """
            kill -9 $(cat n3.pid)
            while curl -s --cacert certs/ca.crt https://127.0.0.1:7443/livez >/dev/null; do sleep 1; done
            touch data/n3/quarantine.json
            sh node.sh 3
            until curl -s --cacert certs/ca.crt 'https://127.0.0.1:7443/readyz?verbose' | grep -qF '[-]data_corruption'; do sleep 1; done
            """;
        const string Get = "kvctl get greeting --endpoints https://127.0.0.1:7443 --consistency stale";
        string text =
            TlsAndUsers
            + GuideShell.Example($"{Quarantine}\n{Get} 2>&1 | grep -o 'kvctl member replace'", "kvctl member replace")
            + Section("troubleshooting", "A node whose state differs")
            + GuideShell.Example($"until kvctl status >status.txt 2>&1; do sleep 1; done\n{Get}", "hello");
        return GuideShell.FollowAsync(text, StopNodes);
    }

    [Fact]
    [Trait("Category", "Extended")]
    public Task CutTheNetwork_EveryExample_PrintsWhatIsShown()
    {
        int port = Ports.NextBase();
        string text = Repository
            .Read("docs/run-a-local-cluster.md")
            .Replace("scripts/cluster.sh", "kvctl cluster")
            .Replace(":7401", $":{port + 1}")
            .Replace(":7403", $":{port + 3}");
        return GuideShell.FollowAsync(
            text,
            $"""
            unset RAFTSTORE_ELECTION_TIMEOUT_MIN RAFTSTORE_ELECTION_TIMEOUT_MAX
            export DATA_DIR=$PWD/cluster BASE_PORT={port} RAFTSTORE='{ServerProgram.Command[
                ^1
            ]}' KVCTL_ENDPOINTS=http://127.0.0.1:{port + 1}
            trap 'kvctl cluster wipe' EXIT
            """
        );
    }

    [Fact]
    [Trait("Category", "Extended")]
    public Task WatchRaftWork_EveryExample_DiscardsAWriteAndFailsACheck()
    {
        int port = Ports.NextBase();
        string text =
            Read("watch-raft-work")
                .Replace("scripts/cluster.sh", "kvctl cluster")
                .Replace(":7401", $":{port + 1}")
                .Replace(":7402", $":{port + 2}")
            + GuideShell.Example(
                "kvctl events | grep -qm1 'n1 discarded' && grep -qm1 'not linearizable' check-report.html && echo seen",
                "seen"
            );
        return GuideShell.FollowAsync(
            text,
            $"""
            export DATA_DIR=$PWD/cluster BASE_PORT={port} RAFTSTORE='{ServerProgram.Command[
                ^1
            ]}' KVCTL_ENDPOINTS=http://127.0.0.1:{port + 2}
            trap 'kvctl cluster wipe' EXIT
            """
        );
    }

    private static string Read(params string[] pages) =>
        string.Concat(pages.Select(page => Repository.Read($"docs/{page}.md")));

    private static string Section(string page, string heading) =>
        Read(page).Split("\n## ").Single(section => section.StartsWith(heading));

    private static Task FollowAsync(string pages)
    {
        // At the end, the first key must still exist, and the load generator must accept the same CA and login.
        string text =
            pages
            + GuideShell.Example(
                "kvctl bench put --clients 2 --duration 5s --warmup 0 >bench.txt 2>&1\nkvctl get greeting",
                "hello"
            );
        return GuideShell.FollowAsync(text, StopNodes);
    }
}

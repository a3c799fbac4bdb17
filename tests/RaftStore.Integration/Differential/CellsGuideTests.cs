using System.Text.RegularExpressions;

namespace RaftStore.Integration.Differential;

/// <summary>The commands of docs/size-and-share-a-cluster.md copy a prefix from one cluster to another.</summary>
public sealed class CellsGuideTests
{
    [Fact]
    public Task MoveAPrefix_AsDocumented_MovesOnlyThatPrefix() =>
        FollowAsync(
            Section("Move a prefix")
                + GuideShell.Example(
                    """
                    etcdctl --endpoints $old get --prefix '' --keys-only | xargs
                    etcdctl --endpoints $new get --prefix '' | xargs
                    """,
                    "other/1\norders/1 first"
                )
        );

    [Fact]
    public Task MakeMirror_StoppedAndStartedAgain_DropsLeasesAndMissesADelete()
    {
        string mirror = Regex.Match(Section("Keep a live copy"), "(?m)^etcdctl .*").Value;
        return FollowAsync(
            GuideShell.Example(
                $$"""
                copy() { etcdctl --endpoints $new get --prefix '' --keys-only | xargs; }
                wait_for() { until [ "$(copy)" = "$1" ]; do kill -0 $!; sleep 1; done; }

                {{mirror}} >/dev/null &
                wait_for 'orders/1 orders/leased'
                etcdctl --endpoints $new get orders/leased -w fields | grep Lease
                etcdctl --endpoints $old put orders/2 second >/dev/null
                etcdctl --endpoints $old del orders/1 >/dev/null
                wait_for 'orders/2 orders/leased'
                kill $!
                wait $! 2>/dev/null || true

                etcdctl --endpoints $old del orders/2 >/dev/null
                etcdctl --endpoints $old put orders/3 third >/dev/null
                {{mirror}} >/dev/null &
                until copy | grep -q orders/3; do kill -0 $!; sleep 1; done
                copy
                """,
                "\"Lease\" : 0\norders/2 orders/3 orders/leased"
            )
        );
    }

    private static string Section(string heading) =>
        Repository.Read("docs/size-and-share-a-cluster.md").Split("\n### ").Single(part => part.StartsWith(heading));

    private static async Task FollowAsync(string text)
    {
        Requires.Programs("etcdctl");
        using LoopbackCluster old = await LoopbackCluster.StartAsync(1);
        using LoopbackCluster next = await LoopbackCluster.StartAsync(1);
        using EtcdCaller caller = new(old.Nodes[0].ClientUrl);
        await caller.PutAsync("orders/1", "first");
        await caller.PutAsync("orders/leased", "held", await caller.GrantAsync(3600));
        await caller.PutAsync("other/1", "stays");

        await GuideShell.FollowAsync(
            text,
            $"""
            old={old.Nodes[0].ClientAddress} new={next.Nodes[0].ClientAddress}
            export ETCDCTL_COMMAND_TIMEOUT=2m ETCDCTL_DIAL_TIMEOUT=2m
            trap 'kill -9 $(jobs -p) 2>/dev/null' EXIT
            """
        );
    }
}

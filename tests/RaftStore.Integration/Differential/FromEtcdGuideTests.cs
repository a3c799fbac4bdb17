using System.Text.RegularExpressions;

namespace RaftStore.Integration.Differential;

/// <summary>The commands of docs/from-etcd.md move a key out of a real etcd.</summary>
public sealed class FromEtcdGuideTests
{
    private const string AddRoot = """
        ```bash
        etcdctl --endpoints 127.0.0.1:2379 user add root:secret
        etcdctl --endpoints 127.0.0.1:2379 auth enable
        export ETCDCTL_USER=root:secret KVCTL_PASSWORD=secret
        ```
        """;

    [Fact]
    public Task Snapshot_WithUsers_MovesInAndBack() => FollowAsync($"{AddRoot}\n{Section("Move in from an etcd snapshot")}{Section("Move back")}");

    [Fact]
    public Task Snapshot_WithoutUsers_NeedsNoLogin() => FollowAsync(Regex.Replace(Section("Move in from an etcd snapshot"), @"(?s)\*\*3\..*(?=\*\*4\.)", ""));

    [Fact]
    public Task Snapshot_OnSeveralAddressesWithTls_GetsASecondVoter()
    {
        string text = GuideShell.Example("etcdctl --endpoints 127.0.0.1:2379 snapshot save etcd.db >save.log 2>&1", "")
            + Section("On three machines")
            + GuideShell.Example("until kvctl member list 2>&1 | grep -Eq 'n2 +(voter|leader)'; do sleep 1; done", "");
        return FollowAsync(text.Replace("10.1.0.", "127.0.0.").Replace(":7400", $":{Ports.Next()}").Replace(":7500", $":{Ports.Next()}"));
    }

    [Fact]
    public async Task RunningEtcd_ImportedUntilInterrupted_IsEqual()
    {
        using TestCluster cluster = await TestCluster.StartAsync(1);

        // A background job ignores Ctrl-C, so it gets SIGTERM.
        string text = Regex.Replace(Section("Move a running etcd"), "(?m)^kvctl import .*", import => $"""
            export KVCTL_ENDPOINTS={cluster.Nodes[0].ClientAddress}
            {import.Value} >import.log 2>&1 &
            until grep -s 'following the changes' import.log; do kill -0 $!; sleep 1; done
            kill $!
            wait $!
            grep 'both stores are equal' import.log
            """);
        await FollowAsync(text);
    }

    private static string Section(string heading) => Regex.Split(Repository.Read("docs/from-etcd.md"), "\n##+ ").Single(part => part.StartsWith(heading));

    private static async Task FollowAsync(string text)
    {
        Requires.Programs("etcd", "etcdctl", "etcdutl");
        using RealEtcd etcd = await RealEtcd.StartAsync();
        await Programs.RunAsync("etcdctl", "--endpoints", etcd.Address, "put", "greeting", "hello");

        // The word boundary spares a port that a test has chosen, such as 23790.
        text = Regex.Replace(text, @":2379\b", $":{new Uri(etcd.Address).Port}");
        await GuideShell.FollowAsync(text + GuideShell.Example("kvctl get greeting", "hello"), "trap 'kill -9 $(jobs -p); wait' EXIT");
    }
}

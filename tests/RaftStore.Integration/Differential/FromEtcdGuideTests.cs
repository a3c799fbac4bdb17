using System.Globalization;
using System.Text.RegularExpressions;
using RaftStore.Etcd;

namespace RaftStore.Integration.Differential;

/// <summary>The commands of docs/from-etcd.md move keys out of a real etcd.</summary>
public sealed class FromEtcdGuideTests(ITestOutputHelper output)
{
    private const string AddRoot = """
        ```bash
        etcdctl --endpoints 127.0.0.1:2379 user add root:secret
        etcdctl --endpoints 127.0.0.1:2379 auth enable
        export ETCDCTL_USER=root:secret KVCTL_PASSWORD=secret
        ```
        """;

    [Fact]
    public Task Snapshot_WithUsers_MovesInAndBack() =>
        FollowAsync($"{AddRoot}\n{Section("Move in from an etcd snapshot")}{Section("Move back")}");

    [Fact]
    public Task Snapshot_WithoutUsers_NeedsNoLogin() =>
        FollowAsync(Regex.Replace(Section("Move in from an etcd snapshot"), @"(?s)\*\*3\..*(?=\*\*4\.)", ""));

    [Fact]
    public Task Snapshot_OnSeveralAddressesWithTls_GetsASecondVoter()
    {
        string text =
            GuideShell.Example("etcdctl --endpoints 127.0.0.1:2379 snapshot save etcd.db >save.log 2>&1", "")
            + Section("On three machines")
            + GuideShell.Example("until kvctl member list 2>&1 | grep -Eq 'n2 +(voter|leader)'; do sleep 1; done", "");
        return FollowAsync(
            text.Replace("10.1.0.", "127.0.0.")
                .Replace(":7400", $":{Ports.Next()}")
                .Replace(":7500", $":{Ports.Next()}")
        );
    }

    // It prints the pause and does not judge it. Set RAFTSTORE and KVCTL to measure the native build.
    [Fact]
    public async Task Snapshot_HundredThousandKeys_KeepsKeysLeasesAndUsers()
    {
        using TempDirectory directory = new();
        string timesPath = directory.PathOf("times");
        string noteTime = $"date +%s%3N >>'{timesPath}'";
        string before = GuideShell.Example(
            $"""
            etcd='etcdctl --endpoints 127.0.0.1:2379'
            export ETCDCTL_COMMAND_TIMEOUT=2m ETCDCTL_DIAL_TIMEOUT=2m
            lease=$($etcd lease grant 3600 | cut -d' ' -f2)
            $etcd put app/worker up --lease $lease >/dev/null
            $etcd role add app >/dev/null
            $etcd role grant-permission app --prefix read app/ >/dev/null
            $etcd user add ada:password >/dev/null
            $etcd user grant-role ada app >/dev/null
            $etcd get --prefix key/ >keys.txt
            grep -c ^key/ keys.txt
            {noteTime}
            """,
            "100000"
        );
        string steps = Regex.Replace(Section("Move in from an etcd snapshot"), "(?s)(```bash\n.*?)```", step =>
            $"{step.Groups[1].Value}{noteTime}\n```"
        );
        string after = GuideShell.Example(
            """
            n3='etcdctl --endpoints 127.0.0.1:7473'
            $n3 get --prefix key/ | cmp - keys.txt
            $n3 lease timetolive $lease --keys | grep -o 'attached keys.*'
            ETCDCTL_USER=ada:password $n3 get app/worker --print-value-only
            ETCDCTL_USER=ada:password $n3 get greeting 2>&1 | grep -o 'Error: .*'
            """,
            "attached keys([app/worker])\nup\nError: etcdserver: permission denied"
        );

        await FollowAsync($"{AddRoot}\n{before}{steps}{after}", keys: 100_000);

        double[] seconds =
        [
            .. (await File.ReadAllLinesAsync(timesPath)).Select(line =>
                long.Parse(line, CultureInfo.InvariantCulture) / 1000.0
            ),
        ];
        for (int step = 1; step < seconds.Length; step++)
        {
            output.WriteLine($"step {step}: {seconds[step] - seconds[step - 1]:0.0} s");
        }

        output.WriteLine($"the pause: {seconds[^1] - seconds[0]:0.0} s");
    }

    private static string Section(string heading) =>
        Regex.Split(Repository.Read("docs/from-etcd.md"), "\n##+ ").Single(part => part.StartsWith(heading));

    /// <param name="keys">How many further keys etcd holds, each with a value of 100 bytes.</param>
    private static async Task FollowAsync(string text, int keys = 0)
    {
        Requires.Programs("etcd", "etcdctl", "etcdutl");
        using RealEtcd etcd = await RealEtcd.StartAsync();
        await Programs.RunAsync("etcdctl", "--endpoints", etcd.Address, "put", "greeting", "hello");
        using EtcdCaller caller = new(new Uri(etcd.Address));
        foreach (int[] batch in Enumerable.Range(0, keys).Chunk(100))
        {
            List<RequestOp> puts = [.. batch.Select(i => Operations.Put($"key/{i:d6}", EtcdCaller.Bytes($"{i:d100}")))];
            await caller.CallAsync(EtcdMethods.Txn, new TxnRequest { Success = puts });
        }

        // The word boundary spares a port that a test has chosen, such as 23790.
        text = Regex.Replace(text, @":2379\b", $":{new Uri(etcd.Address).Port}");
        await GuideShell.FollowAsync(
            text + GuideShell.Example("kvctl get greeting", "hello"),
            "trap 'kill -9 $(jobs -p); wait' EXIT"
        );
    }
}

using System.Runtime.InteropServices;
using System.Text.RegularExpressions;
using RaftStore.Integration.Pods;

namespace RaftStore.Integration.Install;

/// <summary>
/// Follows <c>docs/install-on-debian.md</c> with the package in <c>dist</c>, on three Debian systems that have systemd and no
/// .NET.
/// </summary>
public sealed class InstallTests
{
    private const string MainProcess = "systemctl show --value --property MainPID raftstore";
    private const string InstallPackage = "apt-get install -y --reinstall ./raftstore_*.deb";

    private static readonly string Image = Path.Combine(Repository.Root, ".build", "tools", "debian");
    private static readonly string Dist = Path.Combine(Repository.Root, "dist");

    [Fact]
    public async Task InstallPage_OnThreeMachines_GivesASecuredClusterThatSystemdKeepsRunning()
    {
        Requires.NetworkNamespaces();
        Requires.Programs("nsenter", "systemd-nspawn");
        Assert.SkipUnless(
            Directory.Exists(Image) && Directory.Exists(Dist),
            "Run scripts/package.sh, then scripts/integration.sh Install."
        );
        using PodNetwork network = new(Families.IPv4);
        await network.CreateAsync();
        await using Machine n1 = new(network, 1, Image),
            n2 = new(network, 2, Image),
            n3 = new(network, 3, Image);
        Machine[] machines = [n1, n2, n3];
        await Task.WhenAll(machines.Select(PrepareAsync));

        await FollowPageAsync(machines);

        await AssertDocumentedAsync(n1);
        await AssertSecuredAsync(n1, n3);
        await AssertSupervisedAsync(n1, n2);
        await Task.WhenAll(machines.Select(machine => machine.PowerOffAsync()));
        await Task.WhenAll(machines.Select(machine => machine.BootAsync()));
        await n1.SucceedsAsync("[ $(kvctl get app/greeting) = hello ]");
        await AssertRestoredAsync(n1, [n2, n3]);
        await n3.RunAsync(
            "systemctl start --no-block raftstore; apt-get purge -y raftstore; [ -s /var/lib/raftstore/identity.json ]"
        );
        Assert.Equal("0", await n3.RunAsync(MainProcess));
    }

    private static async Task PrepareAsync(Machine machine)
    {
        await machine.BootAsync();
        machine.Upload(
            Directory
                .GetFiles(Dist, RuntimeInformation.OSArchitecture == Architecture.Arm64 ? "*_arm64.deb" : "*_amd64.deb")
                .Single()
        );
        machine.Upload(Path.Combine(Dist, "SHA256SUMS"));

        // The machines share the image's host key, so root can log in with it.
        await machine.RunAsync(
            """
            mkdir -p .ssh
            cp /etc/ssh/ssh_host_ed25519_key .ssh/id_ed25519
            cp /etc/ssh/ssh_host_ed25519_key.pub .ssh/authorized_keys
            echo "* $(cat .ssh/authorized_keys)" >.ssh/known_hosts
            """
        );
    }

    private static async Task FollowPageAsync(Machine[] machines)
    {
        string page = Repository.Read("docs/install-on-debian.md");
        MatchCollection steps = Regex.Matches(
            page,
            "\nOn (?<where>n1|every machine):\n\n```bash\n(?<script>.*?)```",
            RegexOptions.Singleline
        );
        Assert.Equal(Regex.Count(page, "```bash"), steps.Count);
        string printed = "";
        foreach (Match step in steps)
        {
            foreach (Machine machine in step.Groups["where"].Value == "n1" ? machines[..1] : machines)
            {
                printed = await machine.RunAsync(step.Groups["script"].Value);
            }
        }

        Assert.Equal(2, Regex.Count(printed, " follower "));
    }

    private static async Task AssertDocumentedAsync(Machine n1)
    {
        Assert.Contains("KVCTL_CLUSTER_ID", await n1.RunAsync("zcat /usr/share/man/man1/kvctl.1.gz"));
        Assert.Contains("RAFTSTORE_PEER_TLS_CA", await n1.RunAsync("zcat /usr/share/man/man1/raftstore.1.gz"));
        Assert.DoesNotContain("*options*", await n1.RunAsync("zcat /usr/share/man/man1/{kvctl,raftstore}.1.gz"));
        Assert.Contains(
            "--peer-tls-ca",
            await n1.RunAsync(". /usr/share/bash-completion/completions/raftstore; complete -p")
        );
        Assert.Equal(
            "snapshot",
            await n1.RunAsync(
                """
                . /usr/share/bash-completion/completions/kvctl
                COMP_LINE='kvctl sna' COMP_POINT=9 COMP_WORDS=(kvctl sna) COMP_CWORD=1
                _kvctl && echo "${COMPREPLY[@]}"
                """
            )
        );
    }

    private static async Task AssertSecuredAsync(Machine n1, Machine n3)
    {
        const string Kvctl = "kvctl --endpoints https://n2.store.test:7400 --cacert /etc/raftstore/ca.crt";
        Assert.Equal("hello", await n3.RunAsync($"{Kvctl} --user ada get app/greeting"));
        Assert.Equal("7", await n3.RunAsync($"{Kvctl} get app/greeting 2>/dev/null || echo $?"));
        Assert.Equal("7", await n3.RunAsync($"{Kvctl} --user ada get other 2>/dev/null || echo $?"));
        await n1.SucceedsAsync("grep admin /var/log/raftstore/audit.log");

        Assert.Equal("600", await n1.RunAsync("stat -c %a /etc/default/raftstore"));
        Assert.DoesNotContain("raftstore", await n1.RunAsync("systemctl show --property After multi-user.target"));

        // The threshold is an exposure of 1.5 out of 10.
        Assert.Equal("", await n1.RunAsync("systemd-analyze verify --man=no raftstore.service"));
        await n1.RunAsync("systemd-analyze security --offline=yes --threshold=15 raftstore.service");
        string status = await n1.RunAsync($"cat /proc/$({MainProcess})/status");
        Assert.All([@"Uid:\s+[1-9]", @"CapBnd:\s+0{16}", @"NoNewPrivs:\s+1"], pattern =>
            Assert.Matches(pattern, status)
        );
    }

    private static async Task AssertSupervisedAsync(Machine n1, Machine n2)
    {
        // Neither a reload nor an upgrade of the package restarts the node.
        string process = await n2.RunAsync(MainProcess);
        await n2.RunAsync($"systemctl reload raftstore; chmod 644 /etc/default/raftstore; {InstallPackage}");
        Assert.Equal("600", await n2.RunAsync("stat -c %a /etc/default/raftstore"));
        await n2.SucceedsAsync("journalctl -u raftstore | grep SIGHUP");
        Assert.Equal(process, await n2.RunAsync(MainProcess));

        await n2.RunAsync($"kill -KILL {process}");
        await n2.SucceedsAsync($"[ $({MainProcess}) != {process} ]; systemctl is-active raftstore");

        // A bad setting fails the unit for good, and the journal names the setting.
        await n2.RunAsync(
            "echo RAFTSTORE_NOSUCH=1 >>/etc/default/raftstore; systemctl restart raftstore || systemctl is-failed raftstore"
        );
        await n2.SucceedsAsync("journalctl -u raftstore | grep RAFTSTORE_NOSUCH");
        await n2.RunAsync("sed -i /NOSUCH/d /etc/default/raftstore; systemctl restart raftstore");
        await n1.RunAsync("systemctl restart raftstore; kvctl put app/restarted yes");
    }

    private static async Task AssertRestoredAsync(Machine n1, Machine[] others)
    {
        await n1.RunAsync(
            """
            kvctl snapshot save /tmp/backup.snap
            chown raftstore /tmp/backup.snap
            systemctl stop raftstore
            find /var/lib/raftstore -mindepth 1 -delete
            runuser -u raftstore -- kvctl snapshot restore /tmp/backup.snap --data /var/lib/raftstore --name n1 --peer n1.store.test:7500
            systemctl start --no-block raftstore
            """
        );

        // The restored node is a new cluster. It does not count as started while the old one runs at the addresses of
        // its peers.
        await n1.SucceedsAsync("systemctl show --property StatusText raftstore | grep 'still had a quorum'");
        await Task.WhenAll(others.Select(machine => machine.RunAsync("systemctl stop raftstore")));
        await n1.SucceedsAsync("systemctl is-active raftstore");
        Assert.Equal(
            "hello",
            await n1.RunAsync(
                "kvctl --endpoints https://localhost:7400 --cacert /etc/raftstore/ca.crt --user ada get app/greeting"
            )
        );
    }
}

using RaftStore.Integration.Pods;

namespace RaftStore.Integration.Install;

/// <summary>
/// A Debian system that systemd-nspawn boots in a pod's network namespace. Its changes to the image go to a directory
/// of the network.
/// </summary>
internal sealed class Machine(PodNetwork network, int pod, string image) : IAsyncDisposable
{
    // Each systemd needs its own cgroup v2 subtree, also if the host has no systemd or uses cgroup v1.
    private const string Boot = """
        image=$1 files=$2 host=$3
        mkdir -p "$files/upper" "$files/work" "$files/merged"
        mount -t overlay overlay -o "lowerdir=$image,upperdir=$files/upper,workdir=$files/work" "$files/merged"
        echo "$host" >"$files/merged/etc/hostname"
        mount -t tmpfs tmpfs /run
        [ -e /sys/fs/cgroup/cgroup.procs ] || mount -t cgroup2 cgroup2 /sys/fs/cgroup
        group=$(mktemp -d "/sys/fs/cgroup$(sed -n 's/^0:://p' /proc/self/cgroup)/raftstore-XXXXXXXX")
        chmod 755 "$group"
        sh -c 'echo $$ >"$0/cgroup.procs" && exec "$@"' "$group" systemd-nspawn --quiet --boot --keep-unit --register=no --console=passive \
          --directory "$files/merged" --bind-ro /etc/hosts --resolv-conf=off --link-journal=no || true
        find "$group" -depth -type d -delete
        """;

    private ServerProcess? _boot;

    /// <summary>
    /// The id of the machine's systemd, which is the child of systemd-nspawn; null if it is not running.
    /// </summary>
    private int? Init => ChildOf(ChildOf(_boot?.Id));

    public async Task BootAsync()
    {
        _boot = network.Start(
            pod,
            "sh",
            "-ec",
            Boot,
            "boot",
            image,
            $"{network.Directory}/machine{pod}",
            $"n{pod}.store.test"
        );
        await Eventually.HoldsAsync(
            $"n{pod} has booted",
            async () =>
                Init is not null
                && (await Programs.TryRunAsync(Enter("[ -e /run/host ] && systemctl is-active ssh"))).Code == 0,
            () => _boot.Output
        );
    }

    /// <summary>Runs a script in root's home directory, and returns its output. Every command must succeed.</summary>
    public async Task<string> RunAsync(string script)
    {
        (int code, string output) = await Programs.TryRunAsync(Enter(script));
        Assert.True(
            code == 0,
            $"n{pod} ran:\n{script}\n{output}\n{(await Programs.TryRunAsync(Enter("journalctl -u raftstore -n 30"))).Output}"
        );
        return output;
    }

    /// <summary>Runs a script until it succeeds.</summary>
    public Task SucceedsAsync(string script) =>
        Eventually.HoldsAsync(script, async () => (await Programs.TryRunAsync(Enter(script))).Code == 0);

    /// <summary>Copies a file into root's home directory.</summary>
    public void Upload(string path) =>
        File.Copy(path, Path.Combine($"/proc/{Init}/root", "root", Path.GetFileName(path)));

    /// <summary>Kills all processes of the machine at once.</summary>
    public async Task PowerOffAsync()
    {
        if (Init is { } init)
        {
            Signals.Send(init, Signals.Kill);
            await _boot!.ExitCodeAsync();
        }
    }

    public ValueTask DisposeAsync() => new(PowerOffAsync());

    private static int? ChildOf(int? process)
    {
        try
        {
            return int.TryParse(File.ReadAllText($"/proc/{process}/task/{process}/children"), out int child)
                ? child
                : null;
        }
        catch (IOException)
        {
            return null;
        }
    }

    /// <summary>The variables respond to kvctl's password prompts.</summary>
    private string[] Enter(string script) =>
        [
            "nsenter",
            "--all",
            $"--target={Init}",
            "env",
            "-i",
            "HOME=/root",
            "PATH=/usr/sbin:/usr/bin",
            "KVCTL_NEW_PASSWORD=long and secret",
            "KVCTL_PASSWORD=long and secret",
            "bash",
            "-ec",
            $"exec </dev/null; cd\n{script}",
        ];
}

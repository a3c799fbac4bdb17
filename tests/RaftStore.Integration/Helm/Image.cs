using System.Runtime.InteropServices;

namespace RaftStore.Integration.Helm;

/// <summary>
/// A root file system that stands in for the container image: our two programs in <c>/usr/bin</c>, this machine's
/// libraries, and no shell. Only root can write to it. All containers share it, and each has its own mounts.
/// </summary>
internal sealed class Image
{
    public const string Entrypoint = "/usr/bin/raftstore";

    private readonly string _root;
    private readonly List<(string Source, string Target)> _mounts =
    [
        ("/usr/lib", "/usr/lib"),
        ("/proc", "/proc"),
        ("/sys", "/sys"),
        ("/dev", "/dev"),
        (Path.GetFullPath($"{RuntimeEnvironment.GetRuntimeDirectory()}/../../.."), "/opt/dotnet"),
    ];

    public Image(string root)
    {
        _root = root;
        Directory.CreateDirectory($"{root}/usr/bin");
        Directory.CreateDirectory($"{root}/etc");
        File.WriteAllText($"{root}/etc/host.conf", "multi on\n");
        File.WriteAllText($"{root}/etc/nsswitch.conf", "hosts: files\n");
        File.CreateSymbolicLink($"{root}/lib", "usr/lib");
        if (Directory.Exists("/lib64"))
        {
            _mounts.Add(("/lib64", "/lib64"));
        }

        foreach (
            (string name, string path) in new[]
            {
                ("raftstore", ServerProgram.Command[^1]),
                ("kvctl", Programs.Kvctl[^1]),
            }
        )
        {
            // A build has an executable beside its assembly.
            _mounts.Add((Path.GetDirectoryName(path)!, $"/opt/{name}"));
            File.CreateSymbolicLink(
                $"{root}/usr/bin/{name}",
                $"/opt/{name}/{Path.GetFileName(path).Replace(".dll", "")}"
            );
        }
    }

    /// <summary>Atomically replaces the names that containers can resolve.</summary>
    public void WriteHosts(IEnumerable<string> lines)
    {
        File.WriteAllLines($"{_root}/etc/hosts.new", lines);
        File.Move($"{_root}/etc/hosts.new", $"{_root}/etc/hosts", overwrite: true);
    }

    /// <summary>The command that runs a container.</summary>
    /// <param name="user">UID:GID.</param>
    /// <param name="environment">NAME=VALUE. Nothing is inherited.</param>
    public string[] Command(
        string user,
        IEnumerable<(string Source, string Target)> volumes,
        IEnumerable<string> environment,
        IEnumerable<string> command
    )
    {
        IEnumerable<string> mounts = _mounts
            .Concat(volumes)
            .Select(mount => $"mount --mkdir --rbind '{mount.Source}' '{_root}{mount.Target}'");
        return
        [
            "unshare",
            "--mount",
            "sh",
            "-ec",
            $"{string.Join('\n', mounts)}\nexec env -i \"$@\"",
            "sh",
            "PATH=/usr/bin:/usr/sbin",
            "HOME=/",
            "DOTNET_ROOT=/opt/dotnet",
            .. environment,
            "chroot",
            $"--userspec={user}",
            "--groups=",
            _root,
            .. command,
        ];
    }
}

using System.Net;
using System.Net.Sockets;
using RaftStore.Cluster.Settings;
using RaftStore.Cluster.Tls;
using RaftStore.Storage;
using RaftStore.Storage.Encryption;
using RaftStore.Storage.Files;

namespace RaftStore.Daemon;

/// <summary>
/// Checks whether a node can start. It looks for things that the node needs and that may appear by themselves: an
/// address from a VPN, a certificate or a key from an agent, or a volume. After a power cut they can be late on all
/// machines, so the program waits for them, and does not exit.
/// </summary>
internal static class StartConditions
{
    /// <summary>Describes the first thing that is still missing.</summary>
    /// <param name="fstab">The table of the file systems that should be mounted, as in fstab(5).</param>
    /// <returns>
    /// A clause such as "the address 10.0.0.1 (--listen), which this machine does not have"; null if the node can
    /// start.
    /// </returns>
    public static string? FindMissing(ServerSettings settings, string fstab = "/etc/fstab") =>
        FindMissingVolume(settings.DataPath, fstab) ?? FindMissingFile(settings) ?? FindMissingAddress(settings);

    /// <summary>
    /// Looks for a dangling link or an unmounted volume on the data path. Without its volume, a node would take the
    /// empty mount point for a new directory, and might bootstrap a second cluster there.
    /// </summary>
    private static string? FindMissingVolume(string dataPath, string fstab)
    {
        // If the node's identity file is there, so is its volume.
        if (!OperatingSystem.IsLinux() || File.Exists(Path.Combine(dataPath, DataDirectory.IdentityName)))
        {
            return null;
        }

        for (DirectoryInfo? directory = new(dataPath); directory?.Parent is not null; directory = directory.Parent)
        {
            if (directory.LinkTarget is null || Directory.Exists(directory.FullName))
            {
                continue;
            }

            string target = Resolve(directory.FullName);
            if (!Path.Exists(target))
            {
                return $"{target} (--data), which the link {directory.FullName} points to";
            }
        }

        string data = Resolve(dataPath) + '/';
        foreach (Volume volume in VolumesIn(fstab))
        {
            if (data.StartsWith(Resolve(volume.MountPoint) + '/', StringComparison.Ordinal) && !volume.IsMounted)
            {
                return $"the volume {volume.MountPoint} (--data), which is in {fstab} but not mounted";
            }
        }

        return null;
    }

    /// <summary>Follows the symbolic links in a path, whose end need not exist.</summary>
    /// <param name="linksLeft">Ends a cycle of links. Linux follows at most 40 too.</param>
    private static string Resolve(string path, int linksLeft = 40)
    {
        DirectoryInfo directory = new(Path.TrimEndingDirectorySeparator(path));
        if (directory.Parent is null)
        {
            return directory.FullName;
        }

        string parent = Resolve(directory.Parent.FullName, linksLeft);
        if (directory.LinkTarget is { } target && linksLeft > 0)
        {
            return Resolve(Path.GetFullPath(target, parent), linksLeft - 1);
        }

        return Path.Combine(parent, directory.Name);
    }

    private static IEnumerable<Volume> VolumesIn(string fstab)
    {
        string[] lines;
        try
        {
            lines = File.ReadAllLines(fstab);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return [];
        }

        // Skip comments, and lines without a mount point, such as those for swap.
        return lines
            .Select(line => line.Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries))
            .Where(fields => fields is [[not '#', ..], ['/', ..], ..])
            .Select(Volume.Parse);
    }

    /// <summary>
    /// An agent writes a certificate, its key and their owner one after the other. So files are missing until the node
    /// can use them.
    /// </summary>
    private static string? FindMissingFile(ServerSettings settings)
    {
        foreach (TlsPaths paths in new[] { settings.Tls, settings.PeerTls }.OfType<TlsPaths>())
        {
            if (TlsFiles.FindObstacle(paths) is { } obstacle)
            {
                return $"a usable certificate in {obstacle.TrimEnd('.')}";
            }
        }

        // Without its lists, the node would let revoked certificates in.
        if (settings.TlsCrl is { } crl && RevocationFile.FindObstacle(crl) is { } fault)
        {
            return $"a usable --tls-crl in {fault.TrimEnd('.')}";
        }

        return FindMissingKeys("data-key-file", settings.DataKeyFile)
            ?? FindMissingKeys("backup-key-file", settings.BackupKeyFile);
    }

    private static string? FindMissingKeys(string flag, string? path)
    {
        try
        {
            if (path is not null)
            {
                KeyFile.Read(path);
            }

            return null;
        }
        catch (KeyFileException e)
        {
            return $"a usable --{flag}: {e.Message}";
        }
    }

    private static string? FindMissingAddress(ServerSettings settings)
    {
        (string Flag, string Url)[] addresses =
        [
            .. settings.Listen.Select(url => ("listen", url)),
            .. settings.MetricsListen.Select(url => ("metrics-listen", url)),
            ("peer-listen", $"http://{settings.PeerListen}"),
        ];
        foreach ((string flag, string url) in addresses)
        {
            if (
                ClientUrl.TryParse(url, out ClientUrl parsed)
                && parsed.Endpoint.Address is { } address
                && IsUnassigned(address)
            )
            {
                return $"the address {address} (--{flag}), which this machine does not have";
            }
        }

        return null;
    }

    /// <summary>
    /// True if this machine cannot listen on the address. It tries to bind a free port, because the list of interfaces
    /// also has IPv6 addresses that cannot be used yet.
    /// </summary>
    private static bool IsUnassigned(IPAddress address)
    {
        try
        {
            using Socket socket = new(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
            socket.Bind(new IPEndPoint(address, 0));
            return false;
        }
        catch (SocketException e)
        {
            return e.SocketErrorCode == SocketError.AddressNotAvailable;
        }
    }

    /// <summary>A line of fstab(5).</summary>
    /// <param name="BoundDirectory">The source of a bind mount; null for any other.</param>
    private sealed record Volume(string MountPoint, string? BoundDirectory)
    {
        /// <summary>
        /// True if the mount point is on another device than its parent or, for a bind mount, is the bound directory.
        /// The list of mounts would not do: systemd's <c>ReadWritePaths</c> mounts an empty mount point on itself.
        /// </summary>
        public bool IsMounted
        {
            get
            {
                if (Inode.At(MountPoint)?.Id is not { } found)
                {
                    return false;
                }

                return BoundDirectory is null
                    ? found.Device != Inode.At($"{MountPoint}/..")?.Id.Device
                    : found == Inode.At(BoundDirectory)?.Id;
            }
        }

        public static Volume Parse(string[] fields)
        {
            // The fields are the source, the mount point, the type and the options.
            string[] options = fields.Length > 3 ? fields[3].Split(',') : [];
            bool isBind = options.Contains("bind") || options.Contains("rbind");
            return new Volume(
                Path.TrimEndingDirectorySeparator(Unescape(fields[1])),
                isBind ? Unescape(fields[0]) : null
            );
        }

        private static string Unescape(string field) => field.Replace(@"\040", " ");
    }
}

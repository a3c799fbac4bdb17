using System.Net;
using System.Net.Sockets;
using RaftStore.Cluster.Settings;
using RaftStore.Storage;

namespace RaftStore.Daemon;

/// <summary>Finds what a node needs and may get later without anybody's help: an address from a VPN, a certificate from an agent, or a volume. After a power
/// cut they can be late on all machines, so the program waits for them, and does not exit.</summary>
internal static class StartConditions
{
    /// <summary>Describes the first thing that is still missing.</summary>
    /// <param name="fstab">The table of the file systems that should be mounted, as in fstab(5).</param>
    /// <returns>A clause such as "the file /a (--tls-cert), which is missing or empty"; null if the node can start.</returns>
    public static string? FindMissing(ServerSettings settings, string fstab = "/etc/fstab") =>
        FindMissingVolume(settings.DataPath, fstab) ?? FindMissingFile(settings) ?? FindMissingAddress(settings);

    /// <summary>Without its volume, a node would take the empty mount point for a new directory, and might bootstrap a second cluster there.</summary>
    private static string? FindMissingVolume(string dataPath, string fstab)
    {
        if (File.Exists(Path.Combine(dataPath, DataDirectory.IdentityName)))
        {
            return null;
        }

        HashSet<string> unmounted = [.. MountPointsIn(fstab).Except(MountPointsIn("/proc/self/mounts"))];
        for (DirectoryInfo? directory = new(dataPath); directory?.Parent is not null; directory = directory.Parent)
        {
            if (directory.LinkTarget is not null && directory.ResolveLinkTarget(returnFinalTarget: true) is { } target && !Path.Exists(target.FullName))
            {
                return $"{target.FullName} (--data), which the link {directory.FullName} points to";
            }

            if (directory.LinkTarget is null && unmounted.Contains(Path.TrimEndingDirectorySeparator(directory.FullName)))
            {
                return $"the volume {directory.FullName} (--data), which is in {fstab} but not mounted";
            }
        }

        return null;
    }

    private static IEnumerable<string> MountPointsIn(string table)
    {
        string[] lines;
        try
        {
            lines = File.ReadAllLines(table);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return [];
        }

        return lines.Select(line => line.Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries))
            .Where(fields => fields.Length > 1 && !fields[0].StartsWith('#'))
            .Select(fields => Path.TrimEndingDirectorySeparator(fields[1].Replace(@"\040", " ")));
    }

    private static string? FindMissingFile(ServerSettings settings)
    {
        (string Flag, string? Path)[] files =
        [
            ("tls-cert", settings.TlsCertificate), ("tls-key", settings.TlsKey), ("tls-client-ca", settings.TlsClientCa),
            ("peer-tls-cert", settings.PeerTlsCertificate), ("peer-tls-key", settings.PeerTlsKey), ("peer-tls-ca", settings.PeerTlsCa),
            ("backup-key-file", settings.BackupKeyFile),
        ];
        foreach ((string flag, string? path) in files)
        {
            if (path is not null && IsMissingOrEmpty(path))
            {
                return $"the file {path} (--{flag}), which is missing or empty";
            }
        }

        if (Path.GetDirectoryName(settings.Audit?.Path) is { Length: > 0 } logs && !Directory.Exists(logs))
        {
            return $"the directory {logs} (--audit-log), which is missing";
        }

        return null;
    }

    /// <summary>Any other error is left to the start, which reports it.</summary>
    private static bool IsMissingOrEmpty(string path)
    {
        try
        {
            using FileStream file = File.OpenRead(path);
            return file is { CanSeek: true, Length: 0 };
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return e is FileNotFoundException or DirectoryNotFoundException;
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
            if (ClientUrl.TryParse(url, out ClientUrl parsed) && parsed.Endpoint.Address is { } address && IsUnassigned(address))
            {
                return $"the address {address} (--{flag}), which this machine does not have";
            }
        }

        return null;
    }

    /// <summary>Binds a free port, because the list of interfaces also has IPv6 addresses that cannot be used yet.</summary>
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
}

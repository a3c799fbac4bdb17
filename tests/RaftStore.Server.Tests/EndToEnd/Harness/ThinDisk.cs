using System.Diagnostics;

namespace RaftStore.EndToEnd.Tests.Harness;

/// <summary>
/// A real ext4 file system on a loop device with less space behind it than it promises, as on shared storage. Once that
/// is used up, the disk fails to write what the file system accepted long before.
/// </summary>
internal sealed class ThinDisk : IDisposable
{
    /// <summary>The kernel's setting for how many bytes per second a device may write.</summary>
    private const string ThrottlePath = "/sys/fs/cgroup/blkio/blkio.throttle.write_bps_device";

    private readonly string _directory = Directory.CreateTempSubdirectory("raftstore-thin-").FullName;
    private string? _device;
    private string? _usualRequestKiB;
    private bool _isSlow;

    public ThinDisk()
    {
        Directory.CreateDirectory(Store);
        Directory.CreateDirectory(MountPath);
        try
        {
            // Other tests' processes may get copies of all mounts, as "ip netns exec" makes them. If the mount above is
            // shared, those copies end together with the original. Otherwise they would keep the disk in use, and its
            // cached data in memory.
            Run("mount", "--bind", _directory, _directory);
            Run("mount", "--make-shared", _directory);
            Run("mount", "-t", "tmpfs", "-o", "size=400m", "tmpfs", Store);
            Run("truncate", "-s", "1G", Image);
            Run("mkfs.ext4", "-q", "-E", "lazy_itable_init=0,lazy_journal_init=0", Image);
            _device = Run("losetup", "-f", "--show", Image).Trim();
            Mount();
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    /// <summary>Where it is mounted.</summary>
    public string MountPath => Path.Combine(_directory, "mounted");

    private string Store => Path.Combine(_directory, "store");

    private string Image => Path.Combine(Store, "image");

    private string Filler => Path.Combine(Store, "filler");

    private string RequestKiBPath => $"/sys/block/{Path.GetFileName(_device)}/queue/max_sectors_kb";

    /// <summary>
    /// Uses up the space behind it. Parts of files that were only zeros so far have no space from then on.
    /// </summary>
    public void UseUp()
    {
        Run("sync", "-f", MountPath);
        Run("fallocate", "--dig-holes", Image);

        // Some kernels report success if only the first pages of a request found space. A request of one page is stored
        // whole, or fails.
        _usualRequestKiB ??= File.ReadAllText(RequestKiBPath);
        File.WriteAllText(RequestKiBPath, (Environment.SystemPageSize >> 10).ToString());
        using FileStream filler = new(Filler, FileMode.Create, FileAccess.Write, FileShare.None, bufferSize: 0);
        byte[] page = new byte[4096];
        page[0] = 1;
        try
        {
            while (true)
            {
                filler.Write(page);
            }
        }
        catch (IOException)
        {
            // The disk is full, as intended.
        }
    }

    /// <summary>Frees the space behind it.</summary>
    public void FreeSpace() => File.Delete(Filler);

    /// <summary>Limits how many bytes per second it writes.</summary>
    public void SlowDown(long bytesPerSecond)
    {
        string number = File.ReadAllText($"/sys/block/{Path.GetFileName(_device)}/dev").Trim();
        File.WriteAllText(ThrottlePath, $"{number} {bytesPerSecond}");
        _isSlow = bytesPerSecond > 0;
    }

    /// <summary>Mounts it again, so that reads show what is on the disk and not what the system has cached.</summary>
    public void MountAnew()
    {
        Run("umount", MountPath);
        Mount();
    }

    /// <summary>Skips the test unless this process can create a disk and slow it down.</summary>
    public static void RequireThrottling()
    {
        Requires.LoopDevices();
        Assert.SkipUnless(
            File.Exists(ThrottlePath) && File.ReadLines("/proc/self/cgroup").Any(line => line.EndsWith(":blkio:/")),
            $"{ThrottlePath} is missing, or does not apply to this process."
        );
    }

    public void Dispose()
    {
        // These limits would stay for the device's next user.
        if (_isSlow)
        {
            SlowDown(0);
        }

        if (_usualRequestKiB is not null)
        {
            File.WriteAllText(RequestKiBPath, _usualRequestKiB);
        }

        // Lazy: the system removes the mounts at once, and frees the disk when the last process that uses it has ended.
        TryRun("umount", "--recursive", "--lazy", _directory);
        if (_device is not null)
        {
            TryRun("losetup", "-d", _device);
            _device = null;
        }

        Directory.Delete(_directory, recursive: true);
    }

    // The file system's own journal has nothing to write while the space is used up. A commit would then stop the file
    // system instead of the node.
    private void Mount() => Run("mount", "-o", "noatime,lazytime,commit=300", _device!, MountPath);

    private static string Run(string program, params string[] arguments)
    {
        (int exitCode, string output) = TryRun(program, arguments);
        Assert.True(exitCode == 0, $"{program} {string.Join(' ', arguments)} ended with {exitCode}: {output}");
        return output;
    }

    private static (int ExitCode, string Output) TryRun(string program, params string[] arguments)
    {
        using Process process = Process.Start(
            new ProcessStartInfo(program, arguments) { RedirectStandardOutput = true, RedirectStandardError = true }
        )!;
        string output = process.StandardOutput.ReadToEnd() + process.StandardError.ReadToEnd();
        process.WaitForExit();
        return (process.ExitCode, output);
    }
}

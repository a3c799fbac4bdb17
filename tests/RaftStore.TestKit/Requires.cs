using System.ComponentModel;
using System.Diagnostics;

namespace RaftStore.TestKit;

/// <summary>Skips the running test, with the reason, if this machine lacks something that the test needs.</summary>
public static class Requires
{
    /// <summary>True under Wine, which cannot create the keys of our certificates.</summary>
    public static bool IsWine { get; } =
        OperatingSystem.IsWindows() && Environment.GetEnvironmentVariable("WINEPREFIX") is not null;

    /// <summary>Requires Linux.</summary>
    /// <param name="why">What the test uses, as a clause for the skip reason.</param>
    public static void Linux(string why) =>
        Assert.SkipUnless(OperatingSystem.IsLinux(), $"This test needs Linux: {why}.");

    /// <summary>Requires Linux or macOS.</summary>
    /// <param name="why">What the test uses, as a clause for the skip reason.</param>
    public static void Unix(string why) =>
        Assert.SkipWhen(OperatingSystem.IsWindows(), $"This test does not run on Windows: {why}.");

    /// <summary>Requires Linux or macOS if the program is one of their basic tools.</summary>
    public static void UnixIfNamed(string program)
    {
        if (program is "bash" or "env" or "mkfifo" or "sh")
        {
            Unix($"it runs {program}");
        }
    }

    /// <summary>Requires programs on the <c>PATH</c>.</summary>
    public static void Programs(params string[] programs)
    {
        string[] directories = (Environment.GetEnvironmentVariable("PATH") ?? "").Split(Path.PathSeparator);
        foreach (string program in programs)
        {
            Assert.SkipUnless(
                directories.Any(directory => File.Exists(Path.Combine(directory, program))),
                $"{program} is not installed."
            );
        }
    }

    /// <summary>Requires that a command exits with 0.</summary>
    /// <param name="what">What the command shows to be there, for the skip reason.</param>
    public static void Command(string what, string program, params string[] arguments)
    {
        try
        {
            using Process probe = Process.Start(
                new ProcessStartInfo(program, arguments) { RedirectStandardError = true, RedirectStandardOutput = true }
            )!;
            probe.StandardError.ReadToEnd();
            probe.WaitForExit();
            Assert.SkipUnless(
                probe.ExitCode == 0,
                $"This test needs {what}, but {program} exited with {probe.ExitCode}."
            );
        }
        catch (Win32Exception)
        {
            Assert.Skip($"This test needs {what}, but {program} is not installed.");
        }
    }

    /// <summary>Requires strace, and the permission to make system calls fail with it.</summary>
    public static void Strace() =>
        Command(
            "to make system calls fail",
            "strace",
            "-f",
            "-o",
            "/dev/null",
            "-e",
            "inject=fdatasync:error=EIO",
            "true"
        );

    /// <summary>Requires the tools and the permission to create network namespaces with packet filters.</summary>
    public static void NetworkNamespaces()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "Network namespaces need root.");
        Programs("ip", "nft");
        Command("network namespaces with packet filters", "unshare", "--net", "nft", "add", "table", "inet", "probe");
    }

    /// <summary>Requires the tools and the permission to mount a file system on a loop device.</summary>
    public static void LoopDevices()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "Loop devices and mounts need root.");
        Programs("losetup", "mkfs.ext4", "mount", "fallocate");
        Command(
            "a free loop device and the permission to mount",
            "unshare",
            "--mount",
            "sh",
            "-c",
            "losetup -f && mount -t tmpfs tmpfs /mnt"
        );
    }
}

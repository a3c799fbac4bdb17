using RaftStore.TestKit.Processes;

namespace RaftStore.Conventions.Tests;

/// <summary>
/// The release's own script builds a Debian package that lintian accepts. Compiling the native programs takes minutes,
/// so small ones stand in for them. They start the real programs on the JIT compiler, so the manual pages and
/// completions are those of a release.
/// </summary>
[Trait("Category", "Processes")]
public sealed class DebianPackageTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("raftstore-deb-");

    [Fact]
    public async Task Package_AroundStandInPrograms_PassesLintian()
    {
        Requires.Programs("gcc", "g++", "make", "dh", "git", "jq", "lintian", "lowdown");
        await CompileStandInAsync("raftstore", ServerProgram.DllPath);
        await CompileStandInAsync("kvctl", ServerProgram.KvctlPath);
        await File.WriteAllTextAsync(
            Path.Combine(_directory.FullName, "THIRD-PARTY-NOTICES"),
            "The stand-ins contain no other components.\n"
        );

        await RunAsync(
            "bash",
            Path.Combine(Repository.Root, "scripts", "package.sh"),
            $"--stand-ins={_directory.FullName}"
        );

        Assert.Single(_directory.GetFiles("dist/*.deb"));
    }

    public void Dispose() => _directory.Delete(recursive: true);

    private async Task CompileStandInAsync(string name, string dllPath)
    {
        string program = Path.Combine(_directory.FullName, name);
        await File.WriteAllTextAsync(
            program + ".c",
            $$"""
            #include <unistd.h>
            int main(int argc, char **argv) {
                char *command[argc + 2];
                command[0] = "{{ServerProgram.DotnetPath}}";
                command[1] = "{{dllPath}}";
                for (int i = 1; i <= argc; i++) command[i + 1] = argv[i];
                return execvp(command[0], command);
            }
            """
        );
        await RunAsync("gcc", "-s", "-o", program, program + ".c");
    }

    private static async Task RunAsync(params string[] command)
    {
        using ServerProcess process = ServerProcess.StartProgram(command);
        int code = await process.ExitCodeAsync(TimeSpan.FromMinutes(10));
        Assert.True(code == 0, $"{string.Join(' ', command)} exited with {code}:\n{process.Output}");
    }
}

using RaftStore.Kvctl.Check;

namespace RaftStore.Kvctl.Tests.Check;

public sealed class NodeControlScriptTests : IDisposable
{
    private const UnixFileMode Executable = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;

    private static readonly CheckTargetNode Node = new("n1", new Uri("http://127.0.0.1:7401"));

    private readonly string _path = Path.Combine(Path.GetTempPath(), $"raftstore-script-{Guid.NewGuid():n}");

    public NodeControlScriptTests() => Requires.Unix("its scripts are for bash and awk");

    public void Dispose() => File.Delete(_path);

    [Fact]
    public async Task Run_ExecutableFile_UsesItsInterpreter()
    {
        await WriteAsync(
            "#!/usr/bin/awk -f\nBEGIN { print \"awk \" ARGV[1] \" \" ARGV[2] > \"/dev/stderr\"; exit 3 }\n",
            Executable
        );

        Assert.Equal($"{_path} kill n1: awk kill n1", (await KillAsync()).Error);
    }

    [Fact]
    public async Task Run_PlainFile_UsesBash()
    {
        await WriteAsync(
            "#!/usr/bin/awk -f\n[[ $1 == kill && -n $BASH_VERSION ]] || exit 1\n",
            UnixFileMode.UserRead | UnixFileMode.UserWrite
        );

        Assert.Null((await KillAsync()).Error);
    }

    [Fact]
    public async Task Run_ExecutableWithoutInterpreter_UsesBash()
    {
        await WriteAsync("[[ $1 == kill && -n $BASH_VERSION ]] || exit 1\n", Executable);

        Assert.Null((await KillAsync()).Error);
    }

    [Fact]
    public async Task Run_MissingInterpreter_IsReported()
    {
        await WriteAsync("#!/nowhere/at/all\n", Executable);

        Assert.StartsWith($"{_path} kill n1: ", (await KillAsync()).Error);
    }

    [Fact]
    public async Task Run_Always_PassesTheNodesAddress()
    {
        await WriteAsync("echo \"$RAFTSTORE_NODE_ADDRESS\" >&2; exit 2\n", Executable);

        Assert.Equal(new($"{_path} kill n1: 127.0.0.1:7401", DidNothing: true), await KillAsync());
    }

    private Task<NodeControlResult> KillAsync() => new NodeControlScript(_path).RunAsync("kill", Node);

    private async Task WriteAsync(string text, UnixFileMode mode)
    {
        await File.WriteAllTextAsync(_path, text);
        if (!OperatingSystem.IsWindows())
        {
            File.SetUnixFileMode(_path, mode);
        }
    }
}

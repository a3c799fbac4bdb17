using System.IO.Compression;
using System.Runtime.Versioning;
using System.Text;
using System.Text.Json;
using RaftStore.Kv.Commands;
using RaftStore.Kv.Store;
using RaftStore.Kvctl.Terminal;
using RaftStore.Kvctl.Tests.Fakes;
using RaftStore.Raft;
using RaftStore.Raft.Membership;
using RaftStore.Raft.Protocol;
using RaftStore.Storage.Snapshots;

namespace RaftStore.Kvctl.Tests.Snapshots;

/// <summary><c>snapshot save</c>, <c>inspect</c> and <c>restore</c>, without a cluster.</summary>
public sealed class SnapshotCommandTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("kvctl-test-");

    private string File => Path.Combine(_directory.FullName, "backup.snap");

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public async Task Save_CompleteResponse_IsVerifiedAndSaved()
    {
        byte[] snapshot = Snapshot();
        using var server = new ScriptedServer(Reply.Binary(snapshot, "RaftStore-Revision: 3", "RaftStore-Node: n1"));

        Shell.Ran ran = await Shell.RunAsync(server, "snapshot", "save", File);

        Assert.Equal((0, ""), (ran.Code, ran.Error));
        Assert.Equal($"saved revision 3 to {File}: 2 keys, {snapshot.Length} bytes, verified\n", ran.Text);
        Assert.Equal(snapshot, await System.IO.File.ReadAllBytesAsync(File));
        Assert.Equal("/v1/snapshot", Assert.Single(server.Requests).Target);
        Assert.Single(_directory.GetFiles());
    }

    [Fact]
    public async Task Save_NodeRefuses_TriesTheNext()
    {
        using var busy = new ScriptedServer(Reply.Problem(503, "overloaded", outcome: null, "Retry-After: 1"));
        using var server = new ScriptedServer(Reply.Binary(Snapshot(), "RaftStore-Revision: 3"));

        Shell.Ran ran = await Shell.RunAsync(
            [busy.Endpoint, server.Endpoint],
            "snapshot",
            "save",
            File,
            "--consistency",
            "stale"
        );

        Assert.Equal(0, ran.Code);
        Assert.Single(server.Requests, request => request.Target == "/v1/snapshot?consistency=stale");
    }

    // Defect: with the first cluster stopped, it saved a backup of the other one.
    [Fact]
    public async Task Save_EndpointsOfTwoClusters_IsRefused()
    {
        using ScriptedServer one = OfCluster("000000000000000a");
        using ScriptedServer other = OfCluster("000000000000000b");

        Shell.Ran ran = await Shell.RunAsync([one.Endpoint, other.Endpoint], "snapshot", "save", File);

        ran.AssertReports(2, "000000000000000b");
        Assert.Empty(_directory.GetFiles());

        static ScriptedServer OfCluster(string id) =>
            new(_ => Reply.Binary(Snapshot(), "RaftStore-Revision: 3", $"RaftStore-Cluster: {id}"));
    }

    [Fact]
    public async Task Save_ConnectionLost_KeepsTheOldFile()
    {
        await System.IO.File.WriteAllTextAsync(File, "the last backup");
        Reply whole = Reply.Binary(Snapshot(), "RaftStore-Revision: 3");
        using var server = new ScriptedServer(_ => whole.CutAt(whole.Bytes.Length - 1));

        Shell.Ran ran = await Shell.RunAsync(server, "snapshot", "save", File);

        ran.AssertReports(4, "kvctl: snapshot save: ");
        Assert.Contains("closed the connection after", ran.Error);
        Assert.Equal(
            "the last backup",
            await System.IO.File.ReadAllTextAsync(Assert.Single(_directory.GetFiles()).FullName)
        );
    }

    [Fact]
    public async Task Save_CorruptOrWrongResponse_ExitsWith6()
    {
        byte[] damaged = Snapshot();
        damaged[damaged.Length / 2] ^= 1;
        foreach ((byte[] body, string revision) in new[] { (damaged, "3"), (Snapshot(), "4") })
        {
            using var server = new ScriptedServer(Reply.Binary(body, $"RaftStore-Revision: {revision}"));

            Shell.Ran ran = await Shell.RunAsync(server, "snapshot", "save", File);

            ran.AssertReports(6, "offset");
            Assert.Empty(_directory.GetFiles());
        }
    }

    [Fact]
    public async Task Save_NoNodeRespondsOrDirectoryMissing_ExplainsIt()
    {
        Shell.Ran nobody = await Shell.RunAsync([ScriptedServer.RefusingEndpoint()], "snapshot", "save", File);
        Shell.Ran nowhere = await Shell.RunAsync(
            [ScriptedServer.RefusingEndpoint()],
            "snapshot",
            "save",
            Path.Combine(_directory.FullName, "none", "x")
        );

        Assert.Equal((4, 2), (nobody.Code, nowhere.Code));
        Assert.Contains("refused the connection", nobody.Error);
        Assert.Empty(_directory.GetFiles());
    }

    // Defect: a backup was readable for everyone.
    [Fact]
    [SupportedOSPlatform("linux")]
    public async Task Save_NewFile_OnlyItsOwnerReads()
    {
        Requires.Unix("it reads file modes");
        using var server = new ScriptedServer(Reply.Binary(Snapshot(), "RaftStore-Revision: 3"));

        Assert.Equal(0, (await Shell.RunAsync(server, "snapshot", "save", File)).Code);

        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, System.IO.File.GetUnixFileMode(File));
    }

    // Defect: the link was replaced, and the file behind it stayed old.
    [Fact]
    public async Task Save_SymbolicLink_ReplacesItsTarget()
    {
        Requires.Unix("it creates symbolic links");
        using var server = new ScriptedServer(Reply.Binary(Snapshot(), "RaftStore-Revision: 3"));
        string link = Path.Combine(_directory.FullName, "latest");
        DirectoryInfo kept = _directory.CreateSubdirectory("kept");
        System.IO.File.CreateSymbolicLink(link, "kept/one.snap");
        foreach (string old in new[] { "", "the last backup" })
        {
            await System.IO.File.WriteAllTextAsync(Path.Combine(kept.FullName, "one.snap"), old);
            if (old.Length == 0)
            {
                kept.GetFiles()[0].Delete();
            }

            Shell.Ran ran = await Shell.RunAsync(server, "snapshot", "save", link);

            Assert.Equal((0, ""), (ran.Code, ran.Error));
            Assert.Equal("kept/one.snap", new FileInfo(link).LinkTarget);
            Assert.Equal(Snapshot(), await System.IO.File.ReadAllBytesAsync(Assert.Single(kept.GetFiles()).FullName));
        }
    }

    // Defect: as root, "snapshot save /dev/full" replaced the device. A link to one makes this test harmless if it
    // fails.
    [Fact]
    public async Task Save_Device_IsRefusedUnchanged()
    {
        Requires.Linux("kvctl recognizes a link to a device only there");
        System.IO.File.CreateSymbolicLink(File, "/dev/zero");
        using var server = new ScriptedServer(Reply.Binary(Snapshot(), "RaftStore-Revision: 3"));

        Shell.Ran saved = await Shell.RunAsync(server, "snapshot", "save", File);
        Shell.Ran inspected = await Offline("snapshot", "inspect", File);

        saved.AssertReports(2, $"'{File}' is a device");
        inspected.AssertReports(2, $"'{File}' is a device");
        Assert.Empty(server.Requests);
        Assert.Equal("/dev/zero", Assert.Single(_directory.GetFiles()).LinkTarget);
    }

    // An image without tar has no other way out (kanisterio/kanister issue 1839).
    [Theory]
    [InlineData("-", "text", "saved revision 3 to standard output: ")]
    [InlineData("/dev/stdout", "json", """{"file":"/dev/stdout","revision":3,"fileBytes":""")]
    [InlineData("/proc/self/fd/1", "text", "saved revision 3 to standard output: ")]
    public async Task Save_StandardOutput_GetsOnlyTheSnapshot(string file, string format, string said)
    {
        Requires.Linux("it uses /proc");
        using var server = new ScriptedServer(Reply.Binary(Snapshot(), "RaftStore-Revision: 3"));

        Shell.Ran ran = await Shell.RunAsync(
            [
                "snapshot",
                "save",
                file,
                "-o",
                format,
                "--token-file",
                "-",
                "--endpoints",
                $"{server.Endpoint}",
                "--timeout",
                "80s",
            ],
            "secret\n"u8.ToArray()
        );

        ran.AssertReports(0, said);
        Assert.Equal(Snapshot(), ran.Output);
        Assert.Equal("Bearer secret", Assert.Single(server.Requests).Headers["Authorization"]);
    }

    [Fact]
    public async Task Save_StreamThatIsCutOrDamaged_FailsAndCannotBeRestored()
    {
        byte[] whole = Snapshot();
        Reply complete = Reply.Binary(whole, "RaftStore-Revision: 3");
        List<(Reply Reply, int Code)> cases =
        [
            (complete.CutAt(complete.Bytes.Length - 1), 4),
            (Reply.Binary(whole[..10], "RaftStore-Revision: 3"), 6),
        ];
        foreach (int place in new[] { 0, whole.Length / 2, whole.Length - 50, whole.Length - 1 })
        {
            byte[] damaged = [.. whole];
            damaged[place] ^= 1;
            cases.Add((Reply.Binary(damaged, "RaftStore-Revision: 3"), 6));
        }

        foreach ((Reply reply, int code) in cases)
        {
            using var server = new ScriptedServer(_ => reply);

            Shell.Ran saved = await Shell.RunAsync(server, "snapshot", "save", "-");
            Shell.Ran restored = await Shell.RunAsync(["snapshot", "restore", "-", "--data", Data], saved.Output);

            Assert.Equal(code, saved.Code);
            restored.AssertReports(6, "standard input, offset ");
            Assert.Empty(_directory.GetFileSystemInfos());
        }
    }

    [Fact]
    public async Task Save_ReaderOfThePipeLeaves_IsAnError()
    {
        using var server = new ScriptedServer(Reply.Binary(Snapshot(), "RaftStore-Revision: 3"));
        StringWriter errors = new();
        CommandIo io = new()
        {
            Input = Stream.Null,
            Output = new BrokenPipe(),
            Error = errors,
        };

        int code = await CommandRunner.RunAsync(
            ["snapshot", "save", "-", "--endpoints", $"{server.Endpoint}", "--timeout", "80s"],
            io
        );

        Assert.Equal(4, code);
        Assert.Contains("what was written to standard output is incomplete", errors.ToString());
    }

    [Theory]
    [InlineData("snapshot save -")]
    [InlineData("snapshot inspect -")]
    [InlineData("snapshot restore - --data nowhere")]
    [InlineData("debug bundle -")]
    [InlineData("check --report -")]
    public async Task StandardStream_OnATerminal_IsRefused(string line)
    {
        StringWriter errors = new();
        MemoryStream output = new();
        CommandIo io = new()
        {
            Input = Stream.Null,
            Output = output,
            Error = errors,
            IsOutputTerminal = true,
            ReadSecret = () => "",
        };

        int code = await CommandRunner.RunAsync(line.Split(' '), io);

        Assert.Equal((2, 0), (code, output.Length));
        Assert.Contains("is a terminal", errors.ToString());
    }

    [Fact]
    public async Task SaveAndRestore_ThroughANamedPipe_CreateACluster()
    {
        Requires.Linux("kvctl recognizes a named pipe only there");
        await ProgramResult.RunAsync("mkfifo", File);
        using var server = new ScriptedServer(Reply.Binary(Snapshot(), "RaftStore-Revision: 3"));

        Shell.Ran[] ran = await Task.WhenAll(
            Shell.RunAsync(server, "snapshot", "save", File),
            Offline("snapshot", "restore", File, "--data", Data)
        );

        Assert.All(ran, one => one.AssertOk());
        Assert.StartsWith($"saved revision 3 to {File}: ", ran[0].Text);
        Assert.StartsWith("restored revision 3 of cluster 00000000000000ab: 2 keys\n", ran[1].Text);
        Assert.Matches(@"the store takes \d+ B of its quota", ran[1].Text);
    }

    // As in a container with a read-only root file system. The variable needs a process of its own.
    [Fact]
    [Trait("Category", "Processes")]
    public async Task InspectAndRestore_GzipOnStandardInputWithoutATemporaryDirectory_Work()
    {
        await using (GZipStream packed = new(System.IO.File.Create(File), CompressionLevel.Fastest))
        {
            await packed.WriteAsync(Snapshot());
        }

        string kvctl = $"cat '{File}' | TMPDIR=/proc '{ServerProgram.DotnetPath}' '{ServerProgram.KvctlPath}' snapshot";
        ProgramResult ran = await ProgramResult.RunAsync(
            "sh",
            "-c",
            $"{kvctl} inspect - && {kvctl} restore /dev/stdin --data '{Data}'"
        );

        Assert.True(ran.Code == 0, ran.Printed);
        Assert.Contains("every checksum matches\nrestored revision 3", ran.Output);
        Assert.Equal(["backup.snap", "data"], _directory.GetFileSystemInfos().Select(entry => entry.Name).Order());
    }

    [Fact]
    public async Task Inspect_ValidFile_ShowsItsContents()
    {
        await System.IO.File.WriteAllBytesAsync(File, Snapshot());

        Shell.Ran text = await Offline("snapshot", "inspect", File);
        Shell.Ran json = await Offline("snapshot", "inspect", File, "-o", "json");

        Assert.Equal(0, text.Code);
        foreach (
            string fact in new[]
            {
                "00000000000000ab",
                "7 of term 3",
                "revision            3\n",
                "keys                2\n",
                "n1 (id 1) at 127.0.0.1:7501",
                "every checksum matches",
            }
        )
        {
            Assert.Contains(fact, text.Text);
        }

        Assert.Contains(
            "\"clusterId\":\"00000000000000ab\",\"index\":7,\"term\":3,\"revision\":3,\"compactedRevision\":0,\"keys\":2,\"versions\":2",
            json.Text
        );
    }

    [Fact]
    public async Task Inspect_FlippedBitInAnyByte_IsRefusedWithTheOffset()
    {
        byte[] whole = Snapshot();
        for (int place = 0; place < whole.Length; place++)
        {
            byte[] damaged = [.. whole];
            damaged[place] ^= (byte)(1 << (place % 8));
            await System.IO.File.WriteAllBytesAsync(File, damaged);

            Shell.Ran ran = await Offline("snapshot", "inspect", File);

            ran.AssertExit(6, "");
            Assert.Matches(@"offset \d+: ", ran.Error);
        }
    }

    [Fact]
    public async Task Restore_DamagedFile_CreatesNothing()
    {
        byte[] damaged = Snapshot();
        damaged[^1] ^= 1;
        await System.IO.File.WriteAllBytesAsync(File, damaged);

        Shell.Ran ran = await Offline("snapshot", "restore", File, "--data", Data);

        Assert.Equal(6, ran.Code);
        Assert.False(Directory.Exists(Data));
    }

    [Fact]
    public async Task Restore_DirectoryNotEmpty_IsRefusedUnchanged()
    {
        await System.IO.File.WriteAllBytesAsync(File, Snapshot());
        Assert.Equal(0, (await Offline("snapshot", "restore", File, "--data", Data)).Code);
        string identity = await System.IO.File.ReadAllTextAsync(Path.Combine(Data, "identity.json"));

        Shell.Ran again = await Offline("snapshot", "restore", File, "--data", Data);
        Shell.Ran foreign = await Offline("snapshot", "restore", File, "--data", _directory.FullName);

        Assert.Equal((2, 2), (again.Code, foreign.Code));
        Assert.Contains("n1", again.Error);
        Assert.Contains("backup.snap", foreign.Error);
        Assert.Equal(identity, await System.IO.File.ReadAllTextAsync(Path.Combine(Data, "identity.json")));
    }

    [Fact]
    public async Task Restore_EmptyDirectory_CreatesACluster()
    {
        await System.IO.File.WriteAllBytesAsync(File, Snapshot());
        Directory.CreateDirectory(Data);

        Shell.Ran ran = await Offline(
            "snapshot",
            "restore",
            File,
            "--data",
            Data,
            "--name",
            "east-1",
            "--peer",
            "10.0.0.1:7500",
            "--bump-revision",
            "1000"
        );

        Assert.Equal(0, ran.Code);
        Assert.Contains("restored revision 3 of cluster 00000000000000ab: 2 keys\n", ran.Text);
        Assert.Contains("continues from 1003\n", ran.Text);
        Assert.Contains($"raftstore --name east-1 --data {Data} --peer-listen ", ran.Text);
        string identity = await System.IO.File.ReadAllTextAsync(Path.Combine(Data, "identity.json"));
        Assert.Contains("\"east-1\"", identity);
        Assert.Contains("\"10.0.0.1:7500\"", identity);
        JsonElement saved = JsonElement.Parse(identity);
        Assert.NotEqual("00000000000000ab", saved.Text("cluster"));
        Assert.Equal("00000000000000ab", saved.GetProperty("lineage").GetProperty("ancestors")[0].GetString());
    }

    [Theory]
    [InlineData("snapshot save")]
    [InlineData("backup restore - --data y", "kvctl snapshot restore -")]
    [InlineData("snapshot inspect no-such-file", "no-such-file")]
    [InlineData("snapshot restore x", "--data")]
    [InlineData("snapshot restore x --data y --name -n", "-n")]
    [InlineData("snapshot restore x --data y --name a/b", "a/b")]
    [InlineData("snapshot restore x --data y --peer 127.0.0.1", "--peer")]
    [InlineData("snapshot restore x --data y --peer http://127.0.0.1:7500", "is not HOST:PORT")]
    [InlineData("snapshot restore x --data y --bump-revision=-1", "--bump-revision")]
    public async Task Snapshot_BadArguments_ExitsWith2AndSaysWhich(string line, string named = "snapshot save")
    {
        Shell.Ran ran = await Offline(line.Split(' '));

        ran.AssertReports(2, named);
    }

    private string Data => Path.Combine(_directory.FullName, "data");

    private static Task<Shell.Ran> Offline(params string[] args) => Shell.RunAsync(args);

    private static byte[] Snapshot()
    {
        KvStore store = new();
        byte[][] log =
        [
            [],
            PutCommand.Encode("a"u8, Encoding.UTF8.GetBytes(new string('x', 300))),
            [],
            PutCommand.Encode("b"u8, "2"u8),
            [],
            [],
            [],
        ];
        for (int i = 0; i < log.Length; i++)
        {
            store.Apply(i + 1, clusterTimeMs: 10 * i, log[i]);
        }

        store.Publish();
        Raft.Membership.Configuration members = new([new Member(N1, "n1", "127.0.0.1:7501", "")]);
        using MemoryStream bytes = new();
        using SnapshotEncoder encoder = new(
            new ClusterId(0xAB),
            new SnapshotMetadata(new EntryId(7, 3), 60, members, 0),
            bytes.Write
        );
        store.Current.WriteSnapshot(encoder);
        encoder.Complete();
        return bytes.ToArray();
    }

    private sealed class BrokenPipe : MemoryStream
    {
        public override void Write(ReadOnlySpan<byte> buffer) => throw new OutputException(error: 32);
    }
}

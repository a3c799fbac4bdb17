using RaftStore.Kvctl.Tests.Fakes;

namespace RaftStore.Kvctl.Tests.Doctor;

public sealed class DebugCommandTests : IDisposable
{
    private readonly FakeCluster _cluster = new();
    private readonly string _path = Path.Combine(Path.GetTempPath(), $"raftstore-debug-{Guid.NewGuid():N}.tar.gz");

    public void Dispose()
    {
        _cluster.Dispose();
        File.Delete(_path);
    }

    [Fact]
    public async Task Bundle_SecretsInResponses_AreLeftOut()
    {
        _cluster.UnknownFields = ",\"hottestKey\":\"PLANTED\"";
        _cluster.QuotaPrefix = "PLANTED";
        _cluster.Backups = _ =>
            FakeCluster.BackupsOf(
                TimeSpan.Zero,
                ",\"lastError\":\"PUT /b?X-Amz-Signature=PLANTED\"",
                "s3://id:PLANTED@bucket"
            );
        _cluster.Second = status =>
            status with
            {
                Problems = [new("backups", "warning", "Backups fail: cannot list s3://id:PLANTED@bucket.", "Mend it.")],
            };

        Shell.Ran ran = await _cluster.RunAsync("debug", "bundle", _path);

        Dictionary<string, string> files = Tarball.ReadTexts(_path);
        Assert.Equal(0, ran.Code);
        Assert.Contains("n2: Backups fail: (redacted)", files["raftstore-debug/doctor.txt"]);
        Assert.Contains("\"name\":\"n2\"", files["raftstore-debug/members/2-n2/status.json"]);
        Assert.All(files, file => Assert.DoesNotContain("PLANTED", file.Value));
    }

    [Fact]
    public async Task Bundle_MemberDownAndPermissionMissing_ListsWhatIsMissing()
    {
        _cluster.Stop(3);

        Shell.Ran ran = await _cluster.RunAsync("debug", "bundle", _path);

        string manifest = Tarball.ReadTexts(_path)["raftstore-debug/manifest.json"];
        Assert.All(["n3: no response", "members/1-n1/settings.json: permission denied"], part =>
            Assert.All([manifest, ran.Error], text => Assert.Contains(part, text))
        );
    }

    [Fact]
    public async Task Bundle_MemberNameIsAPath_StaysInItsFolder()
    {
        _cluster.Listed = member => member with { Name = "../../" + member.Name };

        await _cluster.RunAsync("debug", "bundle", _path);

        Assert.All(Tarball.ReadTexts(_path).Keys, name => Assert.DoesNotContain("..", name));
    }

    [Fact]
    public async Task Bundle_ToStandardOutput_LeavesItToTheArchive()
    {
        Shell.Ran ran = await _cluster.RunAsync("debug", "bundle", "-");

        ran.AssertReports(0, "saved the diagnostics of 3 members to standard output\n");
        Assert.DoesNotContain("saved the diagnostics", ran.Text);
        await File.WriteAllBytesAsync(_path, ran.Output);
        Assert.Contains("raftstore-debug/manifest.json", Tarball.ReadTexts(_path).Keys);
    }

    [Fact]
    public async Task Bundle_FileExists_IsNotOverwritten()
    {
        await File.WriteAllTextAsync(_path, "mine");

        Shell.Ran ran = await _cluster.RunAsync("debug", "bundle", _path);

        Assert.Equal((2, "mine"), (ran.Code, await File.ReadAllTextAsync(_path)));
    }
}

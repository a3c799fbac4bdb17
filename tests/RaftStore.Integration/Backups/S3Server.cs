namespace RaftStore.Integration.Backups;

/// <summary>SeaweedFS or <c>rclone serve s3</c> on loopback, with one bucket. The credentials are in this process's environment, for its children.</summary>
internal sealed class S3Server : IDisposable
{
    public const string Bucket = "backups";

    private const string AccessKey = "raftstore", SecretKey = "raftstore-secret";

    private readonly DirectoryInfo _data = Directory.CreateTempSubdirectory("raftstore-s3-");
    private readonly int _port = Ports.Next();
    private readonly string[] _command;
    private ServerProcess? _process;

    /// <param name="program"><c>weed</c> or <c>rclone</c>. The test is skipped if the program is missing.</param>
    public S3Server(string program)
    {
        Requires.Programs(program, "curl");
        Environment.SetEnvironmentVariable("AWS_ACCESS_KEY_ID", AccessKey);
        Environment.SetEnvironmentVariable("AWS_SECRET_ACCESS_KEY", SecretKey);
        _command = program == "rclone"
            ? ["rclone", "serve", "s3", _data.FullName, "--addr", $"127.0.0.1:{_port}", "--auth-key", $"{AccessKey},{SecretKey}", "--config", "/dev/null"]
            :
            [
                "weed", "server", $"-dir={_data}", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-s3", $"-s3.port={_port}", "-s3.port.iceberg=0",
                "-master.volumeSizeLimitMB=64", "-volume.max=100", "-master.telemetry=false", $"-s3.port.grpc={Ports.Next()}",
                .. "master volume filer".Split(' ').SelectMany(part => new[] { $"-{part}.port={Ports.Next()}", $"-{part}.port.grpc={Ports.Next()}" }),
            ];
    }

    public string Endpoint => $"http://127.0.0.1:{_port}";

    /// <summary>The directory in which rclone stores the bucket's objects as plain files.</summary>
    public string BucketPath => Path.Combine(_data.FullName, Bucket);

    public string DataPath => _data.FullName;

    /// <summary>Starts the server, and waits until it stores an object.</summary>
    public async Task StartAsync()
    {
        _process?.Dispose();
        _process = ServerProcess.StartProgram(_command);
        await Eventually.HoldsAsync("the S3 server stores an object", async () =>
        {
            await PutAsync(Bucket);
            return await PutAsync($"{Bucket}/probe", "--data", "x");
        }, () => _process.Output);
    }

    /// <summary>Creates objects of one byte. Each range in the name, such as <c>[000-999]</c>, makes one object per number.</summary>
    public async Task CreateAsync(string names) => Assert.True(await PutAsync($"{Bucket}/{names}", "--data", "x"), _process!.Output);

    public void Signal(int signal) => _process!.Signal(signal);

    public void Dispose()
    {
        _process?.Dispose();
        _data.Delete(recursive: true);
    }

    private async Task<bool> PutAsync(string path, params string[] options) => (await Programs.TryRunAsync(
    [
        "curl", "-sf", "--max-time", "10", "-X", "PUT", "--aws-sigv4", "aws:amz:us-east-1:s3", "--user", $"{AccessKey}:{SecretKey}",
        "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", "-H", "Content-Type: application/octet-stream", .. options, $"{Endpoint}/{path}",
    ])).Code == 0;
}

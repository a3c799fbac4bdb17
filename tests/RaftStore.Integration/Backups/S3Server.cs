using System.Security.Cryptography;
using System.Text;

namespace RaftStore.Integration.Backups;

/// <summary>
/// MinIO, SeaweedFS, Garage or <c>rclone serve s3</c> on loopback, with one bucket. The credentials and the CA are in
/// this process's environment, for its children.
/// </summary>
internal sealed class S3Server : IDisposable
{
    public const string Bucket = "backups";

    // Garage accepts only this format.
    private const string AccessKey = "GK0123456789abcdef01234567",
        SecretKey = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";

    private readonly DirectoryInfo _data = Directory.CreateTempSubdirectory("raftstore-s3-"),
        _config = Directory.CreateTempSubdirectory("raftstore-s3-");
    private readonly int _port = Ports.Next(),
        _rpcPort = Ports.Next();
    private readonly string _program;
    private readonly string[] _command;
    private ServerProcess? _process;

    /// <param name="program">
    /// <c>minio</c>, <c>weed</c>, <c>garage</c> or <c>rclone</c>. The test is skipped if the program is missing.
    /// </param>
    public S3Server(string program)
    {
        Requires.Programs(program, "curl", "openssl");
        _program = program;
        Environment.SetEnvironmentVariable("AWS_ACCESS_KEY_ID", AccessKey);
        Environment.SetEnvironmentVariable("AWS_SECRET_ACCESS_KEY", SecretKey);
        Environment.SetEnvironmentVariable("AWS_CA_BUNDLE", CaPath);
        (string certificate, string key, string address) = (
            $"{_config}/public.crt",
            $"{_config}/private.key",
            $"127.0.0.1:{_port}"
        );
        _command = program switch
        {
            "minio" =>
            [
                $"MINIO_ROOT_USER={AccessKey}",
                $"MINIO_ROOT_PASSWORD={SecretKey}",
                "MINIO_BROWSER=off",
                "MINIO_UPDATE=off",
                "minio",
                "server",
                DataPath,
                "--address",
                address,
                "--certs-dir",
                _config.FullName,
            ],
            "garage" => ["garage", "-c", $"{_config}/garage.toml", "server"],
            "rclone" =>
            [
                "rclone",
                "serve",
                "s3",
                DataPath,
                "--addr",
                address,
                "--auth-key",
                $"{AccessKey},{SecretKey}",
                "--config",
                "/dev/null",
                "--cert",
                certificate,
                "--key",
                key,
            ],
            _ =>
            [
                "weed",
                "server",
                $"-dir={_data}",
                "-ip=127.0.0.1",
                "-ip.bind=127.0.0.1",
                "-s3",
                $"-s3.port={_port}",
                "-s3.port.iceberg=0",
                $"-s3.cert.file={certificate}",
                $"-s3.key.file={key}",
                "-master.volumeSizeLimitMB=64",
                "-volume.max=100",
                "-master.telemetry=false",
                $"-s3.port.grpc={_rpcPort}",
                .. "master volume filer"
                    .Split(' ')
                    .SelectMany(part => new[] { $"-{part}.port={Ports.Next()}", $"-{part}.port.grpc={Ports.Next()}" }),
            ],
        };

        // A node needs the CA to start, even if this server is not running yet.
        Requires.Command(
            "certificates",
            "sh",
            "-ec",
            $"""
            cd {_config}
            new='openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes'
            $new -keyout ca.key -out ca.crt -subj /CN=private
            $new -keyout {key} -out {certificate} -subj /CN=s3 -CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1
            """
        );
    }

    /// <summary>Garage has no TLS.</summary>
    public string Endpoint => $"{(_program == "garage" ? "http" : "https")}://127.0.0.1:{_port}";

    /// <summary>The directory in which rclone stores the bucket's objects as plain files.</summary>
    public string BucketPath => Path.Combine(_data.FullName, Bucket);

    public string DataPath => _data.FullName;

    /// <summary>More variables for the server, as <c>NAME=VALUE</c>.</summary>
    public string[] Variables { get; init; } = [];

    /// <summary>If true, the bucket has Object Lock, and nobody can remove a version for a day.</summary>
    public bool IsLocked { get; init; }

    public string Output => _process!.Output;

    private string CaPath => $"{_config}/ca.crt";

    /// <summary>Starts the server, and waits until it stores an object.</summary>
    public async Task StartAsync()
    {
        _process?.Dispose();
        await File.WriteAllTextAsync(
            $"{_config}/garage.toml",
            $"""
            metadata_dir = "{_data}/meta"
            data_dir = "{_data}/data"
            db_engine = "sqlite"
            replication_factor = 1
            rpc_bind_addr = "127.0.0.1:{_rpcPort}"
            rpc_public_addr = "127.0.0.1:{_rpcPort}"
            rpc_secret = "{SecretKey}"
            [s3_api]
            s3_region = "us-east-1"
            api_bind_addr = "127.0.0.1:{_port}"
            """
        );
        _process = ServerProcess.StartProgram(["env", .. Variables, .. _command]);
        await (_program == "garage" ? SetUpGarageAsync() : Task.CompletedTask);
        await Eventually.HoldsAsync(
            "the S3 server stores an object",
            async () =>
            {
                await SendAsync("PUT", Bucket, IsLocked ? ["-H", "x-amz-bucket-object-lock-enabled: true"] : []);
                return await SendAsync("PUT", $"{Bucket}/probe", "--data", "x");
            },
            () => Output
        );
        if (IsLocked)
        {
            // A SeaweedFS that is still starting may create the bucket without versioning.
            await (_program == "weed" ? EnableVersioningAsync() : Task.CompletedTask);
            await ConfigureAsync(
                "object-lock",
                "ObjectLockConfiguration",
                "<ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule>"
            );
        }
    }

    public Task EnableVersioningAsync() =>
        ConfigureAsync("versioning", "VersioningConfiguration", "<Status>Enabled</Status>");

    /// <summary>
    /// Creates objects of one byte. Each range in the name, such as <c>[000-999]</c>, makes one object per number.
    /// </summary>
    public async Task CreateAsync(string names) =>
        Assert.True(await SendAsync("PUT", $"{Bucket}/{names}", "--data", "x"), Output);

    /// <summary>Deletes objects that are named as for <see cref="CreateAsync"/>.</summary>
    public async Task DeleteAsync(string names) => Assert.True(await SendAsync("DELETE", $"{Bucket}/{names}"), Output);

    public void Signal(int signal) => _process!.Signal(signal);

    public void Dispose()
    {
        Environment.SetEnvironmentVariable("AWS_CA_BUNDLE", null);
        _process?.Dispose();
        _data.Delete(recursive: true);
        _config.Delete(recursive: true);
    }

    private async Task SetUpGarageAsync()
    {
        string garage = $"garage -c {_config}/garage.toml";
        await Eventually.HoldsAsync(
            "Garage responds",
            async () => (await Programs.TryRunAsync("sh", "-c", $"{garage} status")).Code == 0,
            () => Output
        );
        await Programs.RunAsync(
            "sh",
            "-ec",
            $"""
            {garage} layout assign -z here -c 10G $({garage} node id -q | cut -d@ -f1)
            {garage} layout apply --version 1
            {garage} key import --yes {AccessKey} {SecretKey}
            {garage} bucket create {Bucket}
            {garage} bucket allow --read --write --key {AccessKey} {Bucket}
            """
        );
    }

    private async Task ConfigureAsync(string resource, string element, string content)
    {
        string xml = $"""<{element} xmlns="http://s3.amazonaws.com/doc/2006-03-01/">{content}</{element}>""";
#pragma warning disable CA5351 // S3 requires this checksum.
        string md5 = Convert.ToBase64String(MD5.HashData(Encoding.UTF8.GetBytes(xml)));
#pragma warning restore CA5351
        Assert.True(
            await SendAsync("PUT", $"{Bucket}?{resource}=", "--data", xml, "-H", $"Content-MD5: {md5}"),
            Output
        );
    }

    private async Task<bool> SendAsync(string method, string path, params string[] options) =>
        (
            await Programs.TryRunAsync([
                "curl",
                "-sf",
                "--fail-early",
                "--max-time",
                "30",
                "--cacert",
                CaPath,
                "-X",
                method,
                "--aws-sigv4",
                "aws:amz:us-east-1:s3",
                "--user",
                $"{AccessKey}:{SecretKey}",
                "-H",
                "x-amz-content-sha256: UNSIGNED-PAYLOAD",
                "-H",
                "Content-Type: application/octet-stream",
                .. options,
                $"{Endpoint}/{path}",
            ])
        ).Code == 0;
}

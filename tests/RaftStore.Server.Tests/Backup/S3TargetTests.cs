using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using RaftStore.Cluster.Settings;
using RaftStore.Kvctl.Tests.Fakes;
using RaftStore.Raft;
using RaftStore.Storage.Files;
using RaftStore.Testing;

namespace RaftStore.Backup.Tests;

/// <summary>
/// A bucket with a private CA and a web identity. <c>scripts/integration.sh Backups</c> does the same with real
/// servers.
/// </summary>
public sealed class S3TargetTests : IDisposable
{
    private static readonly ClusterId Cluster = new(0xab);

    private readonly TempDirectory _directory = new();
    private readonly RaftStoreTestCertificates _ca = new();
    private readonly Dictionary<string, string?> _variables = new()
    {
        ["AWS_ROLE_ARN"] = "arn:aws:iam::123456789012:role/backups",
    };

    public S3TargetTests()
    {
        File.Copy(_ca.CaFile, _variables["AWS_CA_BUNDLE"] = CaPath);
        File.WriteAllText(_variables["AWS_WEB_IDENTITY_TOKEN_FILE"] = TokenPath, FakeS3.Token + "\n");
    }

    private string CaPath => _directory.PathOf("ca.crt");

    private string TokenPath => _directory.PathOf("token");

    public void Dispose()
    {
        _ca.Dispose();
        _directory.Dispose();
    }

    [Theory]
    [InlineData(0, 1, 1)]
    [InlineData(256 << 10, 1, 1)]
    [InlineData((8 << 20) + 1, 2, 4)]
    public Task Write_BucketWithObjectLock_SendsAChecksumWithEveryPart(int size, int puts, int gets) =>
        RunAsync(s3 =>
        {
            using S3Target target = Open(s3);
            byte[] content = new byte[size];
            new Random(1).NextBytes(content);

            target.Write("a/file", sink => sink(content));

            Assert.True(content.AsSpan().SequenceEqual(Read(target, "a/file")));
            Assert.Equal((1, puts, gets), (Count("POST /"), Count("PUT /b/a/file"), Count("GET /b/a/file")));

            int Count(string request) => s3.Requests.Count(seen => seen == request);
        });

    [Fact]
    public Task Read_ObjectReplacedAfterOpen_NeverMixesVersions() =>
        RunAsync(s3 =>
        {
            using S3Target target = Open(s3);
            target.Write("a/small", sink => sink("old"u8));
            target.Write("a/large", sink => sink(new byte[300_000]));
            using IReadableFile small = target.Open("a/small"),
                large = target.Open("a/large");
            target.Write("a/small", sink => sink("newer"u8));
            target.Write("a/large", sink => sink(new byte[300_000]));

            byte[] bytes = new byte[10];
            Assert.Equal("old", Encoding.UTF8.GetString(bytes, 0, small.Read(0, bytes)));
            Assert.Equal(
                BackupError.Unavailable,
                Assert.Throws<BackupException>(() => large.Read(299_000, bytes)).Error
            );
        });

    [Theory]
    [InlineData(1, "one:first")]
    [InlineData(3, "one:ransom two:second")]
    [InlineData(9, "one:ransom two:second")]
    public Task VersionAt_ObjectsOverwrittenAndDeleted_GivesTheLastVersionsUpToThatTime(int seconds, string expected) =>
        RunAsync(s3 =>
        {
            using S3Target current = Open(s3),
                listed = Open(s3, FakeS3.Start.AddSeconds(seconds)),
                unlisted = Open(s3, FakeS3.Start.AddSeconds(1));
            current.Write("a/one", sink => sink("first"u8));
            current.Write("a/two", sink => sink("second"u8));
            current.Write("a/one", sink => sink("ransom"u8));
            current.Delete("a/one");
            current.Delete("a/two");

            Assert.Equal(BackupError.NotFound, Assert.Throws<BackupException>(() => current.Open("a/one")).Error);
            Assert.Equal(
                expected,
                string.Join(
                    ' ',
                    listed
                        .List("a", "", "z")
                        .Select(file => $"{file.Name}:{Encoding.UTF8.GetString(Read(listed, "a/" + file.Name))}")
                )
            );
            Assert.Equal("first"u8.ToArray(), Read(unlisted, "a/one"));
            Assert.Equal(BackupError.NotFound, Assert.Throws<BackupException>(() => unlisted.Open("a/two")).Error);
        });

    [Fact]
    public Task Manifest_PublishedOften_ChangesItsNameAndIsReadAsOfAnyTime() =>
        RunAsync(s3 =>
        {
            using BackupArchive archive = new(Open(s3), "s3://b", keyFile: null);
            List<int> writes = [];
            for (int revision = 1; revision <= 130; revision++)
            {
                archive.Publish(new BackupManifest(Cluster) { FirstRevision = revision });
                writes.Add(s3.Requests.Count(request => request.Split(' ')[0] is "PUT" or "DELETE"));
            }

            Assert.Equal(130, archive.ReadManifest(Cluster)?.FirstRevision);
            Assert.Equal(
                [64, 3, 64, 2],
                s3.Requests.Where(request => request.StartsWith("PUT"))
                    .CountBy(request => request)
                    .Select(name => name.Value)
            );
            Assert.Contains($"DELETE /b/{Cluster}/manifest-1", s3.Requests);
            Assert.All([1, 64, 65], revision =>
            {
                using BackupArchive past = new(
                    Open(s3, FakeS3.Start.AddSeconds(writes[revision - 1])),
                    "s3://b",
                    keyFile: null
                );
                Assert.Equal(revision, past.ReadManifest(Cluster)?.FirstRevision);
            });
        });

    [Fact]
    public Task Manifest_CurrentOneIsLost_IsNotReplacedByAnOlderOne() =>
        RunAsync(s3 =>
        {
            using S3Target target = Open(s3);
            using BackupArchive archive = new(Open(s3), "s3://b", keyFile: null);
            archive.Publish(new BackupManifest(Cluster) { FirstRevision = 1 });
            archive.Publish(new BackupManifest(Cluster) { FirstRevision = 2 });

            target.Delete($"{Cluster}/manifest-1");

            Assert.Null(archive.ReadManifest(Cluster));
        });

    [Fact]
    public Task Manifest_ThatNamesNoOther_IsTheCurrentOne() =>
        RunAsync(s3 =>
        {
            using S3Target target = Open(s3);
            using BackupArchive archive = new(Open(s3), "s3://b", keyFile: null);
            byte[] text = "raftstore-manifest 1\nmembers n1\nfrom 7\n"u8.ToArray();
            byte[] checksum = Encoding.ASCII.GetBytes($"sha256 {Convert.ToHexStringLower(SHA256.HashData(text))}\n");

            target.Write($"{Cluster}/manifest", sink => sink([.. text, .. checksum]));

            Assert.Equal(7, archive.ReadManifest(Cluster)?.FirstRevision);
        });

    [Fact]
    public Task Manifest_AccessDenied_IsNotTakenForMissing() =>
        RunAsync(s3 =>
        {
            using BackupArchive archive = new(Open(s3), "s3://b", keyFile: null);
            s3.DeniedKey = $"{Cluster}/manifest";

            Assert.Equal(
                BackupError.Unavailable,
                Assert.Throws<BackupException>(() => archive.ReadManifest(Cluster)).Error
            );
        });

    [Theory]
    [InlineData("AWS_CA_BUNDLE", null, "certificate is from an unknown CA. Set AWS_CA_BUNDLE")]
    [InlineData("AWS_CA_BUNDLE", "token", "must name a PEM file of CA certificates. It holds no certificate")]
    [InlineData("AWS_CA_BUNDLE", "missing", "must name a PEM file of CA certificates. Could not find")]
    [InlineData("AWS_ROLE_ARN", null, "set AWS_ROLE_ARN too")]
    [InlineData("AWS_WEB_IDENTITY_TOKEN_FILE", "missing", "the token in AWS_WEB_IDENTITY_TOKEN_FILE: Could not find")]
    public Task Variable_Wrong_IsNamed(string name, string? file, string error) =>
        RunAsync(s3 =>
        {
            _variables[name] = file is null ? null : _directory.PathOf(file);

            Assert.Contains(
                error,
                Failure(() =>
                {
                    using S3Target target = Open(s3);
                    target.Delete("a/file");
                })
            );
        });

    [Theory]
    [InlineData(false, "127.0.0.2", false, "is for another host name")]
    [InlineData(true, "127.0.0.2", false, "is for another host name")]
    [InlineData(false, "127.0.0.1", true, "has expired")]
    [InlineData(true, "127.0.0.1", true, "has expired")]
    public async Task Certificate_NotValid_SaysWhy(bool isCaIntermediate, string address, bool isExpired, string error)
    {
        using RaftStoreTestCertificates ca = new("issuing", isCaIntermediate ? _ca : null);
        File.Copy(ca.CaFile, CaPath, overwrite: true);

        await RunAsync(ca.IssueFiles("s3", address, isExpired), s3 =>
        {
            using S3Target target = Open(s3);
            Assert.Contains(error, Failure(() => target.Delete("a/file")));
        });
    }

    [Fact]
    public Task Files_CorrectedAfterAFailure_AreReadAgain() =>
        RunAsync(s3 =>
        {
            using RaftStoreTestCertificates other = new();
            File.Copy(other.CaFile, CaPath, overwrite: true);
            File.WriteAllText(TokenPath, "expired");
            using S3Target target = Open(s3);
            Assert.Contains($"unknown CA. Add that CA to {CaPath}", Failure(() => target.Delete("a/file")));

            File.AppendAllText(CaPath, File.ReadAllText(_ca.CaFile));
            Assert.Contains("403 AccessDenied", Failure(() => target.Delete("a/file")));

            File.WriteAllText(TokenPath, FakeS3.Token);
            target.Delete("a/file");
        });

    [Theory]
    [InlineData("s3://b", "42", "is not \"now\", an age")]
    [InlineData("backups", "now", "needs an s3:// target")]
    public async Task List_VersionAtThatCannotWork_IsRefused(string target, string time, string error)
    {
        Shell.Ran ran = await Shell.RunAsync(["backup", "list", target, "--s3-version-at", time]);

        Assert.Contains(error, ran.Error);
        Assert.Equal(2, ran.Code);
    }

    [Fact]
    public async Task List_OptionOfATargetWithoutOne_IsRefused()
    {
        Shell.Ran ran = await Shell.RunAsync(["backup", "list", "--s3-version-at", "now"]);

        Assert.Contains("--s3-version-at has no effect without TARGET", ran.Error);
        Assert.Equal(2, ran.Code);
    }

    private static string Failure(Action action) => Assert.Throws<BackupException>(action).Message;

    private static byte[] Read(S3Target target, string path)
    {
        using IReadableFile file = target.Open(path);
        byte[] content = new byte[file.LengthBytes];
        Assert.Equal(content.Length, file.Read(0, content));
        return content;
    }

    /// <summary>A target blocks, so the test gets a thread of its own.</summary>
    private static async Task RunAsync(TlsPaths server, Action<FakeS3> test)
    {
        using var certificate = X509Certificate2.CreateFromPemFile(server.Certificate, server.Key);
        await using FakeS3 s3 = await FakeS3.StartAsync(certificate);
        await Task.Factory.StartNew(
            () => test(s3),
            CancellationToken.None,
            TaskCreationOptions.LongRunning,
            TaskScheduler.Default
        );
    }

    private Task RunAsync(Action<FakeS3> test) => RunAsync(_ca.IssueFiles("s3", "127.0.0.1"), test);

    private S3Target Open(FakeS3 s3, DateTime? versionAt = null)
    {
        _variables["AWS_ENDPOINT_URL_STS"] = s3.Endpoint.AbsoluteUri;
        return new S3Target(
            "b",
            prefix: "",
            s3.Endpoint,
            CancellationToken.None,
            versionAt,
            _variables.GetValueOrDefault
        );
    }
}

using System.Diagnostics;
using RaftStore.Testing;

namespace RaftStore.EndToEnd.Tests;

/// <summary>With a CA file, kvctl does not load the system's CAs. Nothing but its speed may show that.</summary>
[Trait("Category", "Processes")]
public sealed class SystemCasTests
{
    [Fact]
    public async Task CaFile_BesideTheSystemsCas_ChangesNeitherTrustNorChildren()
    {
        Requires.Linux("only there do variables name the system's CAs");
        using LoopbackCluster cluster = await LoopbackCluster.StartSecuredAsync(1);
        using RaftStoreTestCertificates other = new("other");
        string ca = cluster.Certificates!.CaFile;
        string node = cluster.Nodes[0].ClientAddress;
        Assert.Equal(0, (await RunAsync(ca, "put", "--user", "root", "app/Name", "1")).Code);

        ProgramResult child = await RunAsync(ca, "exec", "--user", "root", "--prefix", "app/", "--", "env");
        ProgramResult untrusted = await RunAsync(other.CaFile, "get", "app/Name", "--timeout", "3s");
        ProgramResult withoutFile = await RunAsync("", "get", "--user", "root", "app/Name");

        // The node is no S3 server, but only one whose certificate is trusted gets to say so.
        ProgramResult bucket = await RunAsync(other.CaFile, "backup", "list", "s3://bucket", "--s3-endpoint", node);

        Assert.Equal([$"SSL_CERT_FILE={ca}"], child.Output.Split('\n').Where(line => line.StartsWith("SSL_CERT_")));
        Assert.Equal(4, untrusted.Code);
        Assert.Equal((0, "1"), (withoutFile.Code, withoutFile.Output));
        Assert.Matches("40[0-9]", bucket.Errors);

        Task<ProgramResult> RunAsync(string caFile, params string[] arguments)
        {
            ProcessStartInfo start = new(
                ServerProgram.KvctlCommand[0],
                [.. ServerProgram.KvctlCommand[1..], .. arguments]
            )
            {
                Environment =
                {
                    ["SSL_CERT_FILE"] = ca,
                    ["SSL_CERT_DIR"] = null,
                    ["KVCTL_CACERT"] = caFile,
                    ["KVCTL_ENDPOINTS"] = node,
                    ["KVCTL_PASSWORD"] = "secret",
                    ["KVCTL_TIMEOUT"] = "80s",
                    ["AWS_CA_BUNDLE"] = null,
                    ["AWS_ACCESS_KEY_ID"] = "key",
                    ["AWS_SECRET_ACCESS_KEY"] = "secret",
                    ["AWS_REGION"] = "us-east-1",
                },
            };
            return ProgramResult.RunAsync(start);
        }
    }
}

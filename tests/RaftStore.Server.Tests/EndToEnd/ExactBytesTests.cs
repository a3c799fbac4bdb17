using System.Net;

namespace RaftStore.EndToEnd.Tests;

/// <summary>Values read through another node have exactly the bytes that were stored.</summary>
public sealed class ExactBytesTests(SharedCluster shared) : IClassFixture<SharedCluster>
{
    [Fact]
    public async Task File_PutUnderAnEncodedKey_IsTheSameOnEveryNode()
    {
        LoopbackCluster cluster = shared.Cluster;
        using var http = new HttpClient();
        var random = new Random(5);
        foreach (TestNode writer in cluster.Nodes)
        {
            foreach (int length in new[] { 0, 1, 4096, 65_536, 65_537, 1 << 20 })
            {
                byte[] file = new byte[length];
                random.NextBytes(file);
                string path = $"/v1/kv/some%2Fkey%20{writer.Name}-{length}%ff";
                using HttpResponseMessage stored = await http.PutAsync(
                    writer.ClientAddress + path,
                    new ByteArrayContent(file)
                );
                Assert.Equal(HttpStatusCode.OK, stored.StatusCode);

                foreach (TestNode reader in cluster.Nodes)
                {
                    Assert.Equal(file, await http.GetByteArrayAsync(reader.ClientAddress + path));
                }
            }
        }
    }

    [Fact]
    public async Task DataDirectory_Created_IsPrivateToItsOwner()
    {
        Requires.Unix("it reads file modes");
        LoopbackCluster cluster = shared.Cluster;

        Assert.Equal(
            UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute,
            File.GetUnixFileMode(cluster.Nodes[0].DataPath)
        );
    }
}

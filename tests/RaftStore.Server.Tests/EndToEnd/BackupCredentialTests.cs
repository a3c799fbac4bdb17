namespace RaftStore.EndToEnd.Tests;

/// <summary>The AWS SDK reads the variables of its process, so these tests need a real one.</summary>
[Trait("Category", "Processes")]
public sealed class BackupCredentialTests
{
    [Fact]
    public async Task CredentialsFile_IsRotatedUnderARunningNode_SignsLaterRequestsAndIsNeverQuoted()
    {
        using ScriptedServer s3 = new(Reply.Empty(403));
        using LoopbackCluster cluster = new(
            1,
            "--backup-to",
            "s3://bucket/p",
            "--backup-s3-endpoint",
            $"{s3.Endpoint}"
        );
        string file = Path.Combine(cluster.Directory, "credentials");
        await WriteAsync("OLDKEY");
        cluster
            .Nodes[0]
            .Start([
                "env",
                "-u",
                "AWS_ACCESS_KEY_ID",
                "AWS_EC2_METADATA_DISABLED=true",
                $"AWS_SHARED_CREDENTIALS_FILE={file}",
            ]);
        await SignsAsync("OLDKEY");

        await WriteAsync("NEWKEY");

        await SignsAsync("NEWKEY");

        await File.WriteAllTextAsync(file, "[default]\naws_secret_access_key: TOPSECRET\n");
        string status = "";
        await cluster.HoldsAsync("the status names the malformed file", async () =>
            (status = (await cluster.Nodes[0].Http.SendJsonAsync(HttpMethod.Get, "/v1/status", null)).Body).Contains(
                "credentials file"
            )
        );
        Assert.DoesNotContain("TOPSECRET", status + cluster.Nodes[0].Output);

        Task WriteAsync(string key) =>
            File.WriteAllTextAsync(file, $"[default]\naws_access_key_id={key}\naws_secret_access_key=secret\n");
        Task SignsAsync(string key) =>
            cluster.HoldsAsync($"a request is signed with {key}", () =>
                Task.FromResult(s3.Requests.Any(request => request.Headers["Authorization"].Contains(key)))
            );
    }
}

using System.Security.Cryptography;

namespace RaftStore.Integration.Issuers;

/// <summary>npm's oidc-provider 9.13.3, as <c>provider.mjs</c> sets it up.</summary>
/// <param name="redirectUri">Where the dashboard is.</param>
internal sealed class OidcProvider(string redirectUri) : IDisposable
{
    private readonly TempDirectory _directory = new();
    private readonly List<string> _keyFiles = [];
    private readonly int _port = Ports.Next();
    private ServerProcess? _process;

    public string Url => $"http://127.0.0.1:{_port}";

    /// <summary>Starts it, or restarts it, with one more key. It signs with that one.</summary>
    public async Task StartWithNewKeyAsync()
    {
        Assert.SkipWhen(
            Environment.GetEnvironmentVariable("OIDC_PROVIDER") is null,
            "It needs oidc-provider, which scripts/integration.sh Issuers installs."
        );
        using RSA key = RSA.Create(2048);
        _keyFiles.Insert(0, _directory.PathOf($"{_keyFiles.Count}.key"));
        await File.WriteAllTextAsync(_keyFiles[0], key.ExportPkcs8PrivateKeyPem());
        Stop();
        string script = Path.Combine(Repository.Root, "tests/RaftStore.Integration/Issuers/provider.mjs");
        _process = ServerProcess.StartProgram(["node", script, $"{_port}", redirectUri, .. _keyFiles]);
        await _process.PrintsAsync("listening");
    }

    /// <summary>Gets an access token for the client <c>job</c>.</summary>
    public async Task<string> IssueTokenAsync()
    {
        using HttpClient http = new();
        using FormUrlEncodedContent form = new(
            new Dictionary<string, string>
            {
                ["grant_type"] = "client_credentials",
                ["client_id"] = "job",
                ["client_secret"] = "test",
                ["resource"] = "urn:raftstore",
            }
        );
        using HttpResponseMessage response = await http.PostAsync($"{Url}/token", form);
        await response.AssertSuccessAsync();
        return (string)(await response.JsonAsync())["access_token"]!;
    }

    public void Stop()
    {
        _process?.Dispose();
        _process = null;
    }

    public void Dispose()
    {
        Stop();
        _directory.Dispose();
    }
}

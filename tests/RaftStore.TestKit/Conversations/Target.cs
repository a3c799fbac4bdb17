using System.Net;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.Json;
using RaftStore.TestKit.Processes;

namespace RaftStore.TestKit.Conversations;

/// <summary>
/// Gives a cluster the accounts, keys and leases that <see cref="Endpoints"/> refers to, and reads its metrics as root.
/// </summary>
internal sealed class Target(LoopbackCluster cluster)
{
    private readonly Dictionary<Credentials, string> _tokens = new() { [Credentials.Invalid] = "invalid" };

    /// <summary>Null if the nodes have no TLS.</summary>
    public X509ChainPolicy? Trust => cluster.Certificates?.Policy;

    public async Task AddAccountsAsync()
    {
        if (cluster.Certificates is null)
        {
            await ChangeAsync(HttpMethod.Put, "/v1/auth/users/root", """{"password":"secret","roles":["root"]}""");
            await ChangeAsync(HttpMethod.Post, "/v1/auth/enable", "", ifRepeated: HttpStatusCode.Unauthorized);
        }

        _tokens[Credentials.Root] = await LogInAsync("root");
        await ChangeAsync(
            HttpMethod.Put,
            "/v1/auth/roles/user",
            """{"permissions":[{"prefix":"","access":"readwrite"}]}"""
        );
        await ChangeAsync(HttpMethod.Put, "/v1/auth/users/user", """{"password":"secret","roles":["user"]}""");
        _tokens[Credentials.User] = await LogInAsync("user");
    }

    public async Task WriteDataAsync()
    {
        foreach ((int number, int bytes) in Endpoints.ValueBytes.Index())
        {
            await ChangeAsync(HttpMethod.Put, $"/v1/kv/read/{number}", new string('A', bytes));
            await ChangeAsync(
                HttpMethod.Post,
                "/v3/lease/grant",
                $$"""{"ID":"1{{number}}","TTL":30}""",
                ifRepeated: HttpStatusCode.BadRequest
            );
        }
    }

    public Request RequestFor(Plan plan)
    {
        // Turning authentication off has no harmless form, so only those try it who may not.
        if (
            plan.Credentials == Credentials.Root
            && plan.Endpoint.Target.EndsWith("disable", StringComparison.OrdinalIgnoreCase)
        )
        {
            return new Request(plan, _tokens[Credentials.User]);
        }

        // A logout would end the login that all other conversations share.
        bool logsOut = plan.Endpoint.Target.EndsWith("logout", StringComparison.Ordinal);
        return new Request(plan, logsOut ? null : _tokens.GetValueOrDefault(plan.Credentials));
    }

    public async Task<string?> ReadMetricsAsync(TestNode node) =>
        await SendAsync(node, HttpMethod.Get, "/metrics", "") is (HttpStatusCode.OK, string metrics) ? metrics : null;

    private async Task<string> LogInAsync(string user)
    {
        string response = await ChangeAsync(
            HttpMethod.Post,
            "/v1/auth/login",
            $$"""{"user":"{{user}}","password":"secret"}"""
        );
        return JsonElement.Parse(response).Text("token")!;
    }

    /// <summary>Repeats a request until it succeeds.</summary>
    /// <param name="ifRepeated">The status which says that it has succeeded before.</param>
    private async Task<string> ChangeAsync(
        HttpMethod method,
        string path,
        string body,
        HttpStatusCode ifRepeated = HttpStatusCode.OK
    )
    {
        (HttpStatusCode Status, string Body) response = (default, "");
        await Eventually.HoldsAsync(
            $"{method} {path} succeeds",
            async () =>
            {
                response = await SendAsync(cluster.Nodes[0], method, path, body);
                return response.Status == HttpStatusCode.OK || response.Status == ifRepeated;
            },
            () => $"{response}\n{cluster.Logs}"
        );
        return response.Body;
    }

    /// <summary>Uses a new connection each time, because one that stayed open would look like a leak.</summary>
    private async Task<(HttpStatusCode Status, string Body)> SendAsync(
        TestNode node,
        HttpMethod method,
        string path,
        string body
    )
    {
        using HttpClient http = new(
            new SocketsHttpHandler { UseProxy = false, SslOptions = { CertificateChainPolicy = Trust } }
        );
        using HttpRequestMessage request = new(method, node.ClientAddress + path)
        {
            Content = new StringContent(body, Encoding.UTF8, "application/json"),
        };
        if (_tokens.TryGetValue(Credentials.Root, out string? token))
        {
            request.Headers.Authorization = new("Bearer", token);
        }

        try
        {
            using HttpResponseMessage response = await http.SendAsync(request);
            return (response.StatusCode, await response.Content.ReadAsStringAsync());
        }
        catch (HttpRequestException exception)
        {
            return (HttpStatusCode.ServiceUnavailable, exception.Message);
        }
    }
}

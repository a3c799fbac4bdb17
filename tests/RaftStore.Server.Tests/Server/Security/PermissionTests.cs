using System.Net.Http.Headers;
using System.Text;
using System.Text.Json.Nodes;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Auth;

namespace RaftStore.Server.Tests.Security;

/// <summary>
/// Calls every endpoint of both APIs anonymously, with other permissions, with the required one, and as root. The rows
/// come from the server, so a new endpoint that accesses keys fails here until it has an example.
/// </summary>
public sealed class PermissionTests : IAsyncLifetime
{
    private readonly Dictionary<string, string> _tokens = [];
    private TestServer? _server;

    private TestServer Server => _server!;

    public async ValueTask InitializeAsync()
    {
        _server = await TestServer.StartReadyAsync();
        string[] permissions =
        [
            .. Enum.GetValues<RequiredPermission>()
                .Where(permission => permission is > RequiredPermission.None and < RequiredPermission.Authenticated)
                .Select(NameOf),
        ];
        await SaveAsync("PUT /v1/auth/users/root", """{"password":"p","roles":["root"]}""");
        await SaveAsync(
            "PUT /v1/auth/roles/keys",
            $$"""{"permissions":[{"prefix":"{{RouteExamples.Prefix}}","access":"readwrite"}]}"""
        );
        await SaveAsync("PUT /v1/auth/roles/other", """{"permissions":[{"prefix":"open","access":"readwrite"}]}""");
        foreach (string permission in permissions)
        {
            string others = string.Join(
                ',',
                permissions.Where(other => other != permission).Select(other => $"\"{other}\"")
            );
            await SaveAsync($"PUT /v1/auth/roles/{permission}", $$"""{"admin":["{{permission}}"]}""");
            await SaveAsync(
                $"PUT /v1/auth/roles/not-{permission}",
                $$"""{"admin":[{{others}}],"permissions":[{"prefix":"","access":"readwrite"}]}"""
            );
        }

        foreach (
            string role in permissions
                .SelectMany(permission => new[] { permission, $"not-{permission}" })
                .Concat(["root", "keys", "other"])
        )
        {
            _tokens[role] = (string)
                (await SaveAsync("POST /v1/auth/tokens", $$"""{"name":"{{role}}","roles":["{{role}}"]}"""))["token"]!;
        }

        await SaveAsync("POST /v1/auth/enable", "");
    }

    public async ValueTask DisposeAsync() => await Server.DisposeAsync();

    [Fact]
    public async Task EveryRoute_EveryCaller_GetsExactlyWhatTheirRolesAllow()
    {
        List<string> wrong = [];
        foreach (MappedRoute route in MappedRoute.Of(Server))
        {
            foreach (string method in route.Methods)
            {
                foreach ((string? role, int expected) in Callers(route))
                {
                    int refusal = await AskAsync(route, method, role);
                    if (refusal != expected)
                    {
                        wrong.Add($"{method} {route.Path} for {role ?? "nobody"}: {refusal} instead of {expected}");
                    }
                }
            }
        }

        Assert.True(wrong.Count == 0, string.Join('\n', wrong));
    }

    /// <summary>Callers, by their role, and how they must be refused; 0 if they must be served.</summary>
    private static IEnumerable<(string? Role, int Refusal)> Callers(MappedRoute route)
    {
        yield return (null, route.Permission == RequiredPermission.None ? 0 : 401);
        if (RouteExamples.IsStream(route))
        {
            yield break;
        }

        yield return (
            "other",
            route.Permission is RequiredPermission.None or RequiredPermission.Authenticated ? 0 : 403
        );
        yield return ("root", 0);
        if (route.Permission == RequiredPermission.Keys)
        {
            yield return ("keys", 0);
        }
        else if (route.Permission is not (RequiredPermission.None or RequiredPermission.Authenticated))
        {
            yield return (NameOf(route.Permission), 0);
            yield return ($"not-{NameOf(route.Permission)}", 403);
        }
    }

    private static string NameOf(RequiredPermission permission) =>
        (permission & ~RequiredPermission.OrSelf).ToString().ToLowerInvariant();

    /// <summary>Asks for a route.</summary>
    /// <returns>401 or 403 if the caller was refused; otherwise 0.</returns>
    private async Task<int> AskAsync(MappedRoute route, string method, string? role)
    {
        using HttpRequestMessage request = RouteExamples.Make(Server.BaseAddress, route, method);
        request.Headers.Authorization = role is null ? null : new AuthenticationHeaderValue("Bearer", _tokens[role]);
        using HttpResponseMessage response = await Server.Client.SendAsync(
            request,
            HttpCompletionOption.ResponseHeadersRead
        );
        if (route.Etcd is null)
        {
            return (int)response.StatusCode is 401 or 403 ? (int)response.StatusCode : 0;
        }

        // A watch is refused in its first message, and the stream stays open.
        byte[] first = new byte[RouteExamples.IsStream(route) ? 1000 : 0];
        string said =
            first.Length == 0
                ? await response.Content.ReadAsStringAsync()
                : Encoding.UTF8.GetString(
                    first,
                    0,
                    await (await response.Content.ReadAsStreamAsync()).ReadAtLeastAsync(
                        first,
                        64,
                        throwOnEndOfStream: false
                    )
                );
        said += string.Concat(
            response
                .Headers.Concat(response.TrailingHeaders)
                .Where(header => header.Key == "grpc-message")
                .SelectMany(header => header.Value)
        );
        said = Uri.UnescapeDataString(said);
        return said.Contains("etcdserver: user name is empty") ? 401
            : said.Contains("etcdserver: permission denied") ? 403
            : 0;
    }

    private async Task<JsonNode> SaveAsync(string target, string body)
    {
        string[] parts = target.Split(' ');
        using HttpRequestMessage request = new(new HttpMethod(parts[0]), new Uri(Server.BaseAddress, parts[1]))
        {
            Content = new StringContent(body, Encoding.UTF8, "application/json"),
        };
        using HttpResponseMessage response = await Server.Client.SendAsync(request);
        string said = await response.Content.ReadAsStringAsync();
        Assert.True(response.IsSuccessStatusCode, $"{target}: {said}");
        return JsonNode.Parse(said)!;
    }
}

using System.Net.Http.Headers;
using System.Text;
using System.Text.Json.Nodes;

namespace RaftStore.Server.Tests.Security;

/// <summary>
/// Manages the users root, adm, ada and bob. The first two have the role root, and the others own <c>ada/</c> and
/// <c>bob/</c>.
/// </summary>
internal sealed class TestAccounts(HttpClient http)
{
    /// <summary>The token of root.</summary>
    public string? Root { get; private set; }

    public static async Task<TestAccounts> EnableAsync(HttpClient http)
    {
        TestAccounts accounts = new(http);
        foreach (string user in new[] { "root", "adm", "ada", "bob" })
        {
            string role = user == "adm" ? "root" : user;
            if (role != "root")
            {
                await accounts.AsRootAsync(
                    $"PUT /v1/auth/roles/{role}",
                    $$"""{"permissions":[{"prefix":"{{user}}/","access":"readwrite"}]}"""
                );
            }

            await accounts.AsRootAsync($"PUT /v1/auth/users/{user}", $$"""{"password":"p","roles":["{{role}}"]}""");
        }

        await accounts.AsRootAsync("POST /v1/auth/enable");
        accounts.Root = await accounts.LogInAsync("root");
        accounts.Root = await accounts.MakeTokenAsync("root", ttl: "100h");
        return accounts;
    }

    /// <param name="line">The method and the target.</param>
    public static HttpRequestMessage Request(string? token, string line, string? body = null) =>
        new(new HttpMethod(line.Split(' ')[0]), line.Split(' ')[1])
        {
            Headers = { Authorization = token is null ? null : new AuthenticationHeaderValue("Bearer", token) },
            Content = body is null ? null : new StringContent(body, Encoding.UTF8, "application/json"),
        };

    public static async Task<int> StatusAsync(HttpClient node, string token, string line, string? body = null)
    {
        using HttpRequestMessage request = Request(token, line, body);
        using HttpResponseMessage response = await node.SendAsync(request);
        return (int)response.StatusCode;
    }

    public async Task<string> LogInAsync(string user) =>
        (string)(await AsRootAsync("POST /v1/auth/login", $$"""{"user":"{{user}}","password":"p"}"""))["token"]!;

    public async Task<string> MakeTokenAsync(string role, string ttl) =>
        (string)
            (
                await AsRootAsync(
                    "POST /v1/auth/tokens",
                    $$"""{"name":"{{role}}","roles":["{{role}}"],"ttl":"{{ttl}}"}"""
                )
            )["token"]!;

    /// <summary>Ends a user's logins.</summary>
    public Task ResetPasswordAsync(string user) => AsRootAsync($"PUT /v1/auth/users/{user}", """{"password":"p"}""");

    public Task RevokeRolesAsync(string user) => AsRootAsync($"PUT /v1/auth/users/{user}", """{"roles":[]}""");

    public async Task<JsonObject> AsRootAsync(string line, string? body = null)
    {
        using HttpRequestMessage request = Request(Root, line, body);
        using HttpResponseMessage response = await http.SendAsync(request);
        await response.AssertSuccessAsync();
        return await response.JsonAsync();
    }
}

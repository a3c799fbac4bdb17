using System.Text;
using System.Text.Json;

namespace RaftStore.Integration.Dashboard;

/// <summary>What the tests of the dashboard do to set a scene. Every user has the password "p".</summary>
internal static class Steps
{
    /// <summary>Adds root, and the user ada with this role, and enables authentication.</summary>
    public static async Task EnableUsersAsync(TestNode node, string role)
    {
        await SendAsync(node, "PUT /v1/auth/users/root", """{"password":"p","roles":["root"]}""");
        await SendAsync(node, "PUT /v1/auth/roles/hers", role);
        await SendAsync(node, "PUT /v1/auth/users/ada", """{"password":"p","roles":["hers"]}""");
        await SendAsync(node, "POST /v1/auth/enable");
    }

    /// <summary>Puts keys in one transaction.</summary>
    public static Task PutAllAsync(TestNode node, IEnumerable<string> keys, int valueBytes = 1) =>
        SendAsync(
            node,
            "POST /v1/txn",
            JsonSerializer.Serialize(
                new
                {
                    success = keys.Select(key => new
                    {
                        put = new { key = Encoding.UTF8.GetBytes(key), value = new byte[valueBytes] },
                    }),
                }
            )
        );

    public static async Task<string> KvctlAsync(TestNode node, params string[] command) =>
        (await ServerProcess.KvctlAsync([.. command, "--endpoints", node.ClientAddress])).Output;

    public static HttpClient ClientOf(TestNode node, string user) =>
        new()
        {
            BaseAddress = node.ClientUrl,
            DefaultRequestHeaders =
            {
                Authorization = new("Basic", Convert.ToBase64String(Encoding.UTF8.GetBytes(user + ":p"))),
            },
        };

    public static async Task LogInAsync(Browser browser, string user, string password)
    {
        await browser.Field("User").FillAsync(user);
        await browser.Field("Password or token").FillAsync(password);
        await browser.Page.Keyboard.PressAsync("Enter");
    }

    public static async Task SendAsync(TestNode node, string line, string? json = null)
    {
        (int status, string body) = await node.Http.SendJsonAsync(
            new HttpMethod(line.Split(' ')[0]),
            line.Split(' ')[1],
            json
        );
        Assert.True(status == 200, $"{line}: {status} {body}");
    }
}

using RaftStore.Kvctl.Tests.Fakes;

namespace RaftStore.Kvctl.Tests.Admin;

public sealed class QuotaCommandTests
{
    private const string Quota = """{"usedBytes":20971520,"usedKeys":3,"maxBytes":10485760,"prefix":"a/"}""";

    [Fact]
    public async Task Set_SizeWithAUnit_SendsBytesAndSaysThatThePrefixIsAboveIt()
    {
        using ScriptedServer server = new(Reply.Json(200, Quota));

        Shell.Ran ran = await Shell.RunAsync(server, "quota", "set", "a", "10MiB", "--keys", "5");

        Assert.Equal(
            (0, "PUT", "/v1/quotas?prefix=a"),
            (ran.Code, server.Requests[^1].Method, server.Requests[^1].Target)
        );
        Assert.Equal("""{"maxBytes":10485760,"maxKeys":5}""", server.Requests[^1].BodyText);
        Assert.Matches(@"a/ +20\S* MiB +10\S* MiB +3 +- +200 %", ran.Text);
        Assert.Contains("above its quota", ran.Error);
    }

    [Theory]
    [InlineData("a/*", true)]
    [InlineData("a/", false)]
    public async Task Set_PrefixEndsWithAnAsterisk_WarnsThatItIsNoWildcard(string prefix, bool warns)
    {
        using ScriptedServer server = new(Reply.Json(200, Quota));

        Shell.Ran ran = await Shell.RunAsync(server, "quota", "set", prefix, "10MiB");

        Assert.Equal((0, warns), (ran.Code, ran.Error.Contains("Did you mean 'a/'?")));
    }

    [Fact]
    public async Task List_Json_IsTheServersObject()
    {
        const string List = $$"""{"revision":7,"quotas":[{{Quota}}]}""";
        using ScriptedServer server = new(Reply.Json(200, List));

        Shell.Ran ran = await Shell.RunAsync(server, "quota", "list", "-o", "json");

        ran.AssertExit(0, List + "\n");
    }

    [Fact]
    public async Task Delete_BinaryPrefixWithoutAQuota_ExitsWith1()
    {
        using ScriptedServer server = new(Reply.Problem(404, "quota-not-found", "not-applied"));

        Shell.Ran ran = await Shell.RunAsync(server, "quota", "delete", "--base64", "AP8");

        Assert.Equal(
            (1, "DELETE", "/v1/quotas?prefix64=AP8"),
            (ran.Code, server.Requests[^1].Method, server.Requests[^1].Target)
        );
    }

    [Theory]
    [InlineData("give a SIZE", "a")]
    [InlineData("write 10MiB", "a", "10MB")]
    [InlineData("is not a size", "a", "1.5GiB")]
    [InlineData("is not base64url", "a/", "1", "--base64")]
    public async Task Set_WrongUsage_SendsNothing(string error, params string[] args)
    {
        using ScriptedServer server = new(Reply.Json(200, Quota));

        Shell.Ran ran = await Shell.RunAsync(server, ["quota", "set", .. args]);

        Assert.Equal((2, 0), (ran.Code, server.Requests.Count));
        Assert.Contains(error, ran.Error);
    }
}

using System.Text;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Errors;

namespace RaftStore.Server.Tests.Api;

/// <summary>Changes of <c>/v1/cluster/settings</c> that are refused, and so can share a server.</summary>
public sealed class SettingsRefusalTests(OneNode node) : IClassFixture<OneNode>
{
    private const string Path = "/v1/cluster/settings";

    [Theory]
    [InlineData(
        """{"keyBytesMax":8,"quotaBytes":16383}""",
        "'quotaBytes' must be a number of bytes from 16384 to 1125899906842624"
    )]
    [InlineData(
        """{"keyBytesMax":8,"valueBytesMax":16777217}""",
        "'valueBytesMax' must be a number of bytes from 1 to 16777216"
    )]
    [InlineData(
        """{"keyBytesMax":8,"historyPercent":91}""",
        "'historyPercent' must be a whole number from 0 to 90, in percent"
    )]
    [InlineData(
        """{"keyBytesMax":8,"requestCostMax":1.5}""",
        "'requestCostMax' must be a whole number from 1 to 1000000000"
    )]
    [InlineData("""{"keyBytesMax":8,"historyAge":60}""", "'historyAge' must be a duration from \"0ms\" to \"8760h\"")]
    [InlineData(
        """{"keyBytesMax":8,"historyAge":"8761h"}""",
        "'historyAge' must be a duration from \"0ms\" to \"8760h\""
    )]
    [InlineData("""{"keyBytesMax":8,"quotaBytes":"1GiB"}""", "'quotaBytes' must be")]
    [InlineData("""{"keyBytesMax":8,"quotaBytes":null}""", "'quotaBytes' must be")]
    [InlineData("""{"keyBytesMax":8,"keyBytesMax":9}""", "'keyBytesMax' appears twice")]
    [InlineData("""{"keyBytesMax":8,"quota":1}""", "'quota' is not a setting. GET /v1/cluster/settings lists them.")]
    [InlineData("{}", "has no setting")]
    public async Task Patch_OneSettingWrong_ChangesNone(string body, string detail)
    {
        await node.Server.HasQuotaAsync();
        string before = await node.Client.GetStringAsync(Path);

        Assert.Contains(detail, await ProblemAssert.IsAsync(ProblemType.InvalidSetting, await PatchAsync(body)));
        Assert.Equal(before, await node.Client.GetStringAsync(Path));
    }

    [Theory]
    [InlineData("[]")]
    [InlineData("{\"keyBytesMax\":8")]
    [InlineData("")]
    [InlineData("{\"a\":{\"a\":{\"a\":{\"a\":{}}}}}")]
    public async Task Patch_NotAnObject_IsMalformed(string body) =>
        await ProblemAssert.IsAsync(ProblemType.InvalidRequest, await PatchAsync(body));

    [Fact]
    public async Task Patch_BodyTooLong_IsRefused() =>
        await ProblemAssert.IsAsync(
            ProblemType.InvalidRequest,
            await PatchAsync("{\"keyBytesMax\":8" + new string(' ', 70_000) + "}")
        );

    private Task<HttpResponseMessage> PatchAsync(string body) =>
        node.Client.PatchAsync(Path, new StringContent(body, Encoding.UTF8, "application/json"));
}

using RaftStore.Server.Requests;

namespace RaftStore.Server.Tests.Requests;

public sealed class RequestTargetTests
{
    [Theory]
    [InlineData("/v1/kv/a?b=c?d", "/v1/kv/a", "b=c?d", true)]
    [InlineData("/v1/kv/", "/v1/kv/", "", true)]
    [InlineData("/v1/kv?", "/v1/kv", "", false)]
    [InlineData("http://host:1/livez?x", "/livez", "x", false)]
    [InlineData("http://host", "", "", false)]
    [InlineData("http://host?q", "", "q", false)]
    [InlineData("*", "", "", false)]
    [InlineData("host:443", "", "", false)]
    [InlineData("", "", "", false)]
    public void Parse_Target_IsSplit(string raw, string path, string query, bool hasKey)
    {
        RequestTarget target = RequestTarget.Parse(raw);

        Assert.Equal((path, query, hasKey), (target.Path.ToString(), target.Query.ToString(), target.HasKey));
    }

    [Theory]
    [InlineData("/a/./b", true)]
    [InlineData("/a/..", true)]
    [InlineData("/%2e%2E/b", true)]
    [InlineData("/a%2f..%2Fb", true)]
    [InlineData("..", true)]
    [InlineData("/a/.../b", false)]
    [InlineData("/a/.b", false)]
    [InlineData("/a/b.", false)]
    [InlineData("/a/..b", false)]
    [InlineData("/a/%2e%2eb", false)]
    [InlineData("/a/%252e/b", false)]
    [InlineData("/a//b", false)]
    [InlineData("/a/%2", false)]
    [InlineData("/a/%", false)]
    [InlineData("/", false)]
    public void HasDotSegment_PlainOrEncoded_IsTrue(string path, bool expected) =>
        Assert.Equal(expected, RequestTarget.HasDotSegment(path));

    [Fact]
    public void QueryReader_Query_YieldsRawNamesAndValues()
    {
        List<string> seen = [];
        QueryReader reader = new("a=1&b&&c=&=d&e=f=g&%61=%2B");
        while (reader.Next())
        {
            seen.Add($"{reader.Name}|{reader.Value}|{reader.HasValue}");
        }

        Assert.Equal(["a|1|True", "b||False", "c||True", "|d|True", "e|f=g|True", "%61|%2B|True"], seen);
    }
}

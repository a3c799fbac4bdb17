namespace RaftStore.Client.Tests.Configuration;

public sealed class OptionsTests
{
    [Theory]
    [InlineData("http://a:1, http://b:2/", "http://a:1,http://b:2")]
    [InlineData("a,[::1],b:2;", "http://a:7400,http://[::1]:7400,http://b:2")]
    [InlineData("tls=true; endpoints = a", "https://a:7400")]
    [InlineData("a:1,https://b:1", "https://a:1,https://b:1")]
    [InlineData("a:1;User=ada;Password=hunter2", "http://a:1;User=ada;Password=***")]
    public void Parse_ValidString_IsShownWithoutSecrets(string text, string shown) =>
        Assert.Equal(shown, RaftStoreClientOptions.Parse(text).ToString());

    [Fact]
    public void TlsOptions_EndpointWithOrWithoutScheme_NeverUsesHttp()
    {
        RaftStoreClientOptions options = new() { Tls = new() };

        options.ApplyConnectionString("a:1");
        Assert.Equal("https://a:1", options.ToString());

        options.ApplyConnectionString("https://a:1,http://b:1");
        Assert.Contains("need https://", Assert.Throws<ArgumentException>(options.Validate).Message);
    }

    [Fact]
    public async Task DeleteUser_ProxyRespondsWith404_Throws()
    {
        using ScriptedServer proxy = new(_ => Reply.Json(404, "{}"));
        await using RaftStoreClient client = Fakes.Clients.WithLongTimeouts(proxy.Endpoint);

        await Assert.ThrowsAsync<RaftStoreException>(() => client.Auth.DeleteUserAsync("ada"));
    }

    [Fact]
    public void Parse_QuotesTimesAndFlags_AreRead()
    {
        RaftStoreClientOptions options = RaftStoreClientOptions.Parse(
            """a;Password=" x;""y= ";Token=ab==;Timeout=500ms;DiscoverMembers=False"""
        );

        Assert.Equal(
            (" x;\"y= ", "ab==", 500, false),
            (options.Password, options.Token, options.Timeout.TotalMilliseconds, options.DiscoverMembers)
        );
    }

    [Theory]
    [InlineData(" ", "is empty")]
    [InlineData("User=ada;Password=hunter2", "Endpoints is empty")]
    [InlineData("a;Timeuot=1s", "'Timeuot'")]
    [InlineData("a;Timeout=10", "Timeout")]
    [InlineData("a;Timeout=0s", "Timeout")]
    [InlineData("a;Tls=yes", "Tls")]
    [InlineData("http://a;Tls=true", "Tls")]
    [InlineData("a;Password=hunter2", "User")]
    [InlineData("a;User=ada;Password=x;hunter2=y", "part 4")]
    [InlineData("a;User=ada;Password='hunter2", "unclosed quote")]
    [InlineData("http://ada:hunter2@a:1", "Endpoints")]
    [InlineData("a:1,password=hunter2", "Endpoints")]
    [InlineData("ftp://a:1", "'ftp://a:1'")]
    [InlineData("a;Token=hunter2\r\nX: y", "Token")]
    [InlineData("a;ClusterId=a b", "ClusterId")]
    [InlineData("a;CaFile=/no/such.pem", "CaFile '/no/such.pem'")]
    public void Client_BadConnectionString_NamesTheFaultAndNoSecret(string text, string named)
    {
        string message = Assert.Throws<ArgumentException>(() => new RaftStoreClient(text)).ToString();

        Assert.Contains(named, message.Split('\n')[0]);
        Assert.DoesNotContain("hunter2", message);
    }
}

using RaftStore.Server.Api.Http;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;

namespace RaftStore.Server.Tests.Http;

public sealed class ApiRouteTests
{
    [Theory]
    [InlineData("/v1/kv/{**key}", "/v1/kv/a/b", true)]
    [InlineData("/v1/kv/{**key}", "/v1/kv/", true)]
    [InlineData("/v1/kv/{**key}", "/v1/kv", false)]
    [InlineData("/v1/kv", "/v1/kv", true)]
    [InlineData("/v1/kv", "/v1/kvx", false)]
    [InlineData("/v1/cluster/members/{member}", "/v1/cluster/members/n1", true)]
    [InlineData("/v1/cluster/members/{member}", "/v1/cluster/members/", false)]
    [InlineData("/v1/cluster/members/{member}", "/v1/cluster/members/n1/promote", false)]
    [InlineData("/v1/cluster/members/{member}/promote", "/v1/cluster/members/n1/promote", true)]
    [InlineData("/v1/cluster/members/{member}/promote", "/v1/cluster/members//promote", false)]
    [InlineData("/v1/cluster/members/{member}/promote", "/v1/cluster/members/n1/x/promote", false)]
    [InlineData("/v1/cluster/members/{member}/promote", "/v1/cluster/members/promote", false)]
    public void Matches_Path_FollowsTheTemplate(string template, string path, bool expected) => Assert.Equal(expected, Route(template).Matches(path));

    [Theory]
    [InlineData("/v1/kv", "/v1/kv")]
    [InlineData("/v1/kv/{**key}", "/v1/kv/KEY")]
    [InlineData("/v1/cluster/members/{member}/promote", "/v1/cluster/members/MEMBER/promote")]
    public void Example_Template_HasItsPartsInCapitals(string template, string example) => Assert.Equal(example, Route(template).Example);

    [Theory]
    [InlineData("GET", true)]
    [InlineData("PATCH", true)]
    [InlineData("PAT", false)]
    [InlineData("GET, HEAD", false)]
    [InlineData("", false)]
    public void Has_PartOfAMethod_IsFalse(string method, bool expected) => Assert.Equal(expected, Route("/v1/x").Has(method));

    private static ApiRoute Route(string template)
        => new("x", template, "GET, HEAD, PATCH", Needs.Nothing, RequiredPermission.None, (_, _) => ValueTask.FromResult<Problem?>(null));
}

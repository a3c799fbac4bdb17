using RaftStore.Server.Api.Http;
using RaftStore.Server.Requests;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Errors;

namespace RaftStore.Server.Tests.Api;

public sealed class ParameterTests(OneNode node) : IClassFixture<OneNode>
{
    [Theory]
    [InlineData("GET", "/v1/kv/x?limits=1", "'limits'")]
    [InlineData("GET", "/v1/kv/x?limit=1", "'limit'")]
    [InlineData("GET", "/v1/kv/x?prev", "'prev'")]
    [InlineData("GET", "/v1/kv/x?prefix=a", "range")]
    [InlineData("GET", "/v1/kv?key=x&start=a", "range")]
    [InlineData("GET", "/v1/kv?prefix=a&start=b", "'prefix'")]
    [InlineData("GET", "/v1/kv?prefix=a&end=b", "'prefix'")]
    [InlineData("GET", "/v1/kv?prefix=a&prefix64=YQ", "twice")]
    [InlineData("GET", "/v1/kv?limit=1&limit=1", "twice")]
    [InlineData("GET", "/v1/kv?limit=0", "1000")]
    [InlineData("GET", "/v1/kv?limit=1001", "1000")]
    [InlineData("GET", "/v1/kv?limit=-1", "1000")]
    [InlineData("GET", "/v1/kv?limit=", "1000")]
    [InlineData("GET", "/v1/kv?limit=1e1", "1000")]
    [InlineData("GET", "/v1/kv?reverse=yes", "true or false")]
    [InlineData("GET", "/v1/kv?keys_only=", "true or false")]
    [InlineData("GET", "/v1/kv?encoding=latin1", "utf8")]
    [InlineData("GET", "/v1/kv/x?consistency=eventual", "linearizable")]
    [InlineData("GET", "/v1/kv/x?consistency", "linearizable")]
    [InlineData("GET", "/v1/kv?end=", "'end'")]
    [InlineData("GET", "/v1/kv?start=%4", "'start'")]
    [InlineData("GET", "/v1/kv?prefix64=a%2Fb", "'prefix64'")]
    [InlineData("GET", "/v1/kv?count_only&cursor=abc", "'count_only'")]
    [InlineData("GET", "/v1/kv/x?consistency=stale&redirect", "'redirect'")]
    [InlineData("GET", "/v1/kv/x?redirect=maybe", "'redirect'")]
    [InlineData("GET", "/v1/status?redirect", "'redirect'")]
    [InlineData("GET", "/v1/kv?prev", "'prev'")]
    [InlineData("GET", "/v1/kv/x?=1", "''")]
    [InlineData("PUT", "/v1/kv/x?consistency=stale", "'consistency'")]
    [InlineData("PUT", "/v1/kv/x?limit=1", "'limit'")]
    [InlineData("DELETE", "/v1/kv/x?reverse", "'reverse'")]
    [InlineData("DELETE", "/v1/kv?prefix=x&limit=1", "'limit'")]
    [InlineData("DELETE", "/v1/kv?prefix=x&prev=true", "'prev'")]
    [InlineData("GET", "/v1/kv/x?revision=-1", "'revision'")]
    [InlineData("GET", "/v1/kv/x?revision=", "'revision'")]
    [InlineData("GET", "/v1/kv?revision=99999999999999999999", "'revision'")]
    [InlineData("PUT", "/v1/kv/x?revision=1", "'revision'")]
    [InlineData("DELETE", "/v1/kv?prefix=x&revision=1", "'revision'")]
    [InlineData("POST", "/v1/compact?revision=1", "'revision'")]
    [InlineData("GET", "/v1/kv/x?min_revision=-1", "'min_revision'")]
    [InlineData("GET", "/v1/kv/x?min_revision", "'min_revision'")]
    [InlineData("GET", "/v1/kv/x?min_revision=99999999999999999999", "'min_revision'")]
    [InlineData("GET", "/v1/kv/x?consistency=stale&max_staleness=2", "'max_staleness'")]
    [InlineData("GET", "/v1/kv?consistency=stale&max_staleness=", "'max_staleness'")]
    [InlineData("GET", "/v1/kv/x?max_staleness=2s", "consistency=stale")]
    [InlineData("PUT", "/v1/kv/x?min_revision=1", "'min_revision'")]
    [InlineData("DELETE", "/v1/kv?prefix=x&max_staleness=1s", "'max_staleness'")]
    [InlineData("GET", "/v1/cluster?x=1", "'x'")]
    [InlineData("GET", "/v1/status?x=1", "'x'")]
    [InlineData("GET", "/v1/status?at=last", "'at'")]
    [InlineData("GET", "/v1/snapshot?x=1", "'x'")]
    [InlineData("GET", "/v1/snapshot?consistency=now", "'consistency'")]
    [InlineData("GET", "/v1/snapshot?consistency=stale&consistency=stale", "'consistency'")]
    [InlineData("GET", "/v1/kv?from_revision=1", "'from_revision'")]
    [InlineData("PUT", "/v1/kv/x?ttl=30", "'ttl'")]
    [InlineData("PUT", "/v1/kv/x?ttl=10ms", "'ttl'")]
    [InlineData("PUT", "/v1/kv/x?lease=0", "'lease'")]
    [InlineData("PUT", "/v1/kv/x?lease=1&ttl=30s", "not both")]
    [InlineData("DELETE", "/v1/kv/x?ttl=30s", "'ttl'")]
    [InlineData("GET", "/v1/leases?keys=true", "'keys'")]
    [InlineData("GET", "/v1/leases/1?keys=maybe", "'keys'")]
    [InlineData("GET", "/v1/leases/1?consistency=x", "'consistency'")]
    [InlineData("GET", "/v1/leases?limit=2147483648", "above 0")]
    [InlineData("PUT", "/v1/kv/x?lease=9223372036854775808", "other than 0")]
    [InlineData("GET", "/v1/locks/x?lease=-1", "your claim's lease")]
    [InlineData("GET", "/v1/locks/x?wait=1s", "needs 'lease'")]
    [InlineData("GET", "/v1/locks/x?lease=1&consistency=stale", "'consistency' is not a parameter")]
    [InlineData("DELETE", "/v1/locks/x?token=0", "'token' is missing")]
    [InlineData("GET", "/v1/status?at=1&at=1", "given once")]
    [InlineData("GET", "/v1/auth/users?If-Match=1", "'If-Match'")]
    public async Task Parameter_UnknownMalformedOrContradicting_Is400NamingIt(
        string method,
        string target,
        string named
    ) =>
        Assert.Contains(
            named,
            ProblemAssert.Is(
                ProblemType.InvalidParameter,
                await node.RawTargetAsync(method, target),
                isWrite: method != "GET"
            )
        );

    [Theory]
    [InlineData("POST", "/v1/kv/x", "GET, HEAD, PUT, DELETE")]
    [InlineData("PATCH", "/v1/kv?prefix=x", "GET, HEAD, PUT, DELETE")]
    [InlineData("BREW", "/v1/kv/x", "GET, HEAD, PUT, DELETE")]
    [InlineData("POST", "/v1/cluster", "GET, HEAD")]
    [InlineData("PUT", "/v1/status", "GET, HEAD")]
    [InlineData("POST", "/v1/snapshot", "GET, HEAD")]
    [InlineData("DELETE", "/v1/compact", "POST")]
    [InlineData("DELETE", "/livez", "GET, HEAD")]
    [InlineData("POST", "/readyz", "GET, HEAD")]
    [InlineData("POST", "/metrics", "GET, HEAD")]
    public async Task Method_NotAllowed_Is405WithAllow(string method, string target, string allow)
    {
        RawResponse response = await node.RawTargetAsync(method, target);

        ProblemAssert.Is(ProblemType.MethodNotAllowed, response, isWrite: true);
        Assert.Equal(allow, response.Headers["Allow"]);
    }

    [Theory]
    [InlineData(-1)]
    [InlineData(long.MinValue)]
    [InlineData(long.MaxValue)]
    public async Task Lease_AnyNumberButZero_IsAnId(long id) =>
        ProblemAssert.Is(
            ProblemType.LeaseNotFound,
            await node.RawTargetAsync("PUT", $"/v1/kv/x?lease={id}"),
            isWrite: true
        );

    [Fact]
    public void Values_OfAPutOrGet_AreCheckedAndReadWithoutAllocating()
    {
        RequestTarget target = RequestTarget.Parse("/v1/kv?key64=YQ&consistency=stale&min_revision=7&lease=-1&prev");
        long allocated = 0;

        // The first round warms up.
        for (int round = 0; round < 2; round++)
        {
            long before = GC.GetAllocatedBytesForCurrentThread();
            bool isRead =
                KeyQuery.CheckValues(target) is null
                && KeyQuery.ConstraintsOf(target).MinRevision == 7
                && Parameters.Lease.Of(target) == -1;
            allocated = GC.GetAllocatedBytesForCurrentThread() - before;
            Assert.True(isRead);
        }

        Assert.Equal(0, allocated);
    }

    [Fact]
    public async Task Put_WithoutAKey_Is400() =>
        ProblemAssert.Is(ProblemType.InvalidKey, await node.RawTargetAsync("PUT", "/v1/kv"), isWrite: true);

    [Fact]
    public async Task Redirect_AskedOfTheLeader_IsServedDirectly()
    {
        await node.PutAsync(OneNode.Key(), "here");

        Assert.Equal("here", await node.Client.GetStringAsync($"/v1/kv/{OneNode.Key()}?redirect=true"));
    }
}

using Microsoft.AspNetCore.Http;
using RaftStore.Server.Api;
using RaftStore.Server.Requests;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Errors;

namespace RaftStore.Server.Tests.Api;

/// <summary>
/// A route with long JSON bodies, as transactions will have. The limit on values does not apply to them.
/// </summary>
public sealed class BodyReaderTests
{
    private const int MaxBytes = 4 << 20;

    private static readonly EndpointPolicy Route = new() { BodyLimit = BodyLimits.Json(MaxBytes) };

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Json_AsLongAsTheRouteAllows_IsReadWhole(bool isAnnounced)
    {
        byte[] sent = new byte[MaxBytes];
        new Random(5).NextBytes(sent);
        using BodyBuffer body = new();

        Assert.Null(await BodyReader.ReadJsonAsync(Request(sent, isAnnounced), Route, body));
        Assert.True(body.Bytes.Span.SequenceEqual(sent));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Json_LongerThanTheRouteAllows_IsRefused(bool isAnnounced)
    {
        using BodyBuffer body = new();

        Problem? problem = await BodyReader.ReadJsonAsync(Request(new byte[MaxBytes + 1], isAnnounced), Route, body);

        Assert.Equal(ProblemType.InvalidRequest, problem?.Type);
        Assert.Contains($"{MaxBytes}", problem!.Detail);
    }

    [Fact]
    public async Task Json_OtherMediaType_IsRefused()
    {
        HttpContext context = Request([], isAnnounced: true);
        context.Request.ContentType = "text/plain";
        using BodyBuffer body = new();

        Assert.Equal(ProblemType.UnsupportedMediaType, (await BodyReader.ReadJsonAsync(context, Route, body))?.Type);
    }

    private static DefaultHttpContext Request(byte[] body, bool isAnnounced)
    {
        DefaultHttpContext context = new();
        context.Features.Set(ApiRequest.Of(new ManualRequest().Context));
        context.Request.ContentType = "application/json";
        context.Request.ContentLength = isAnnounced ? body.Length : null;
        context.Request.Body = new MemoryStream(body);
        return context;
    }
}

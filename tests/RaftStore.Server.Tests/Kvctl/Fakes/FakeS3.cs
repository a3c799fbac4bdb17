using System.Collections.Concurrent;
using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;

namespace RaftStore.Kvctl.Tests.Fakes;

/// <summary>
/// A versioned bucket named <c>b</c> and an STS, over TLS. The n-th write happens n seconds after <see cref="Start"/>.
/// </summary>
/// <remarks>
/// It refuses an upload without <c>Content-MD5</c>, as moto 5.2.1 does for a bucket with Object Lock. MinIO and
/// SeaweedFS accept such uploads. It serves one request at a time, because its client blocks.
/// </remarks>
internal sealed class FakeS3 : IAsyncDisposable
{
    public const string Token = "a-service-account";

    public static readonly DateTime Start = new(2026, 3, 1, 0, 0, 0, DateTimeKind.Utc);

    private readonly WebApplication _app;
    private readonly List<(string Key, byte[]? Content, int Id)> _versions = [];
    private readonly List<byte> _parts = [];

    private FakeS3(X509Certificate2 certificate)
    {
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder
            .WebHost.UseKestrelCore()
            .ConfigureKestrel(options =>
            {
                options.Limits.MinRequestBodyDataRate = options.Limits.MinResponseDataRate = null;
                options.Listen(IPAddress.Loopback, 0, listen =>
                    listen.UseHttps(certificate, https => https.HandshakeTimeout = Eventually.Deadline)
                );
            });
        _app = builder.Build();
        _app.Run(RespondAsync);
    }

    public Uri Endpoint => new(_app.Urls.Single());

    /// <summary>The method and path of each request.</summary>
    public ConcurrentQueue<string> Requests { get; } = [];

    /// <summary>The key whose requests are denied, or null.</summary>
    public string? DeniedKey { get; set; }

    public static async Task<FakeS3> StartAsync(X509Certificate2 certificate)
    {
        FakeS3 s3 = new(certificate);
        await s3._app.StartAsync();
        return s3;
    }

    public ValueTask DisposeAsync() => _app.DisposeAsync();

    private static Task RefuseAsync(HttpContext context, int status, string code)
    {
        context.Response.StatusCode = status;
        string error = $"<Error><Code>{code}</Code><Message>refused</Message></Error>";
        return context.Response.WriteAsync(
            context.Request.Path == "/" ? $"<ErrorResponse>{error}</ErrorResponse>" : error
        );
    }

    private static async Task AssumeRoleAsync(HttpContext context) =>
        await (
            (await context.Request.ReadFormAsync())["WebIdentityToken"] != Token
                ? RefuseAsync(context, 403, "AccessDenied")
                : context.Response.WriteAsync(
                    $"""
                    <AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>id</AccessKeyId>
                    <SecretAccessKey>secret</SecretAccessKey><SessionToken>session</SessionToken><Expiration>{DateTime.UtcNow.AddHours(
                        1
                    ):O}</Expiration>
                    </Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>
                    """
                )
        );

    private Task RespondAsync(HttpContext context)
    {
        HttpRequest request = context.Request;
        Requests.Enqueue($"{request.Method} {request.Path}");
        string key = request.Path.Value!.Replace("/b/", "");
        return request.Method switch
        {
            "POST" when request.Path == "/" => AssumeRoleAsync(context),
            _ when request.Headers["x-amz-security-token"] != "session" || key == DeniedKey => RefuseAsync(
                context,
                403,
                "AccessDenied"
            ),
            "GET" => request.Query.ContainsKey("versions") ? ListVersionsAsync(context) : GetAsync(context, key),
            "PUT" => PutAsync(context, key),
            "POST" when request.Query.ContainsKey("uploads") => context.Response.WriteAsync(
                "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>"
            ),
            "POST" => StoreAsync(
                context,
                key,
                [.. _parts],
                "<CompleteMultipartUploadResult></CompleteMultipartUploadResult>"
            ),
            _ => StoreAsync(context, key, content: null),
        };
    }

    private Task StoreAsync(HttpContext context, string key, byte[]? content, string response = "")
    {
        _versions.Insert(0, (key, content, _versions.Count + 1));
        return context.Response.WriteAsync(response);
    }

    private async Task PutAsync(HttpContext context, string key)
    {
        using MemoryStream body = new();
        await context.Request.Body.CopyToAsync(body);
#pragma warning disable CA5351 // This is S3's checksum.
        byte[] md5 = MD5.HashData(body.ToArray());
#pragma warning restore CA5351
        context.Response.Headers.ETag = $"\"{Convert.ToHexStringLower(md5)}\"";
        if (context.Request.Headers.ContentMD5 != Convert.ToBase64String(md5))
        {
            await RefuseAsync(context, 400, "InvalidRequest");
        }
        else if (context.Request.Query.ContainsKey("partNumber"))
        {
            _parts.AddRange(body.ToArray());
        }
        else
        {
            await StoreAsync(context, key, body.ToArray());
        }
    }

    private async Task GetAsync(HttpContext context, string key)
    {
        string? wanted = context.Request.Query["versionId"];
        (_, byte[]? content, int id) = _versions.Find(version =>
            version.Key == key && (wanted is null || wanted == $"{version.Id}")
        );
        var range = context.Request.GetTypedHeaders().Range!.Ranges.Single();
        if (content is null || range.From >= content.Length)
        {
            await (
                content is null ? RefuseAsync(context, 404, "NoSuchKey") : RefuseAsync(context, 416, "InvalidRange")
            );
            return;
        }

        (int start, int end) = ((int)range.From!.Value, (int)Math.Min(range.To!.Value + 1, content.Length));
        (context.Response.StatusCode, context.Response.ContentLength) = (206, end - start);
        (context.Response.Headers.ETag, context.Response.Headers.ContentRange) = (
            $"\"{id}\"",
            $"bytes {start}-{end - 1}/{content.Length}"
        );
        await context.Response.Body.WriteAsync(content.AsMemory(start..end));
    }

    // A page holds one version.
    private Task ListVersionsAsync(HttpContext context)
    {
        IQueryCollection query = context.Request.Query;
        var all = _versions
            .Where(version => version.Key.StartsWith(query["prefix"]!))
            .OrderBy(version => version.Key, StringComparer.Ordinal)
            .ToList();
        int position =
            1
            + all.FindIndex(version =>
                query["key-marker"] == version.Key && query["version-id-marker"] == $"{version.Id}"
            );
        (string key, byte[]? content, int id) = all[position];
        string element = content is null ? "DeleteMarker" : "Version";
        return context.Response.WriteAsync(
            $"""
            <ListVersionsResult><IsTruncated>{(position + 1 < all.Count ? "true" : "false")}</IsTruncated>
            <NextKeyMarker>{key}</NextKeyMarker><NextVersionIdMarker>{id}</NextVersionIdMarker>
            <{element}><Key>{key}</Key><VersionId>{id}</VersionId><LastModified>{Start.AddSeconds(
                id
            ):O}</LastModified><Size>{content?.Length ?? 0}</Size>
            </{element}></ListVersionsResult>
            """
        );
    }
}

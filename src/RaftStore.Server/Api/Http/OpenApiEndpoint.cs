using System.Net.Mime;
using System.Text.Json.Serialization;
using Microsoft.AspNetCore.Mvc.Abstractions;
using Microsoft.AspNetCore.Mvc.ApiExplorer;
using Microsoft.AspNetCore.Mvc.ModelBinding;
using Microsoft.AspNetCore.OpenApi;
using Microsoft.AspNetCore.Routing.Patterns;
using Microsoft.OpenApi;
using RaftStore.Contracts;
using RaftStore.Server.Middleware;

namespace RaftStore.Server.Api.Http;

/// <summary><c>GET /openapi.json</c>: describes every endpoint that has an <see cref="OperationDescription"/>. The document is built on first use.</summary>
internal sealed class OpenApiEndpoint(IServiceProvider services, CommonHeaders common)
{
    private const string DocumentName = "v1";
    private const string Octets = MediaTypeNames.Application.Octet;

    /// <summary>All query parameters and headers. Header names begin with a capital letter, and query parameter names do not.</summary>
    private static readonly Dictionary<string, (JsonSchemaType Type, string Description)> Parameters = new(StringComparer.Ordinal)
    {
        ["key"] = (JsonSchemaType.String, "A key, percent-encoded."),
        ["key64"] = (JsonSchemaType.String, "A key, in base64url."),
        ["prefix"] = (JsonSchemaType.String, "Selects the keys with this prefix."),
        ["prefix64"] = (JsonSchemaType.String, "The prefix, in base64url."),
        ["start"] = (JsonSchemaType.String, "The first key of the range."),
        ["start64"] = (JsonSchemaType.String, "The start, in base64url."),
        ["end"] = (JsonSchemaType.String, "The key after the range."),
        ["end64"] = (JsonSchemaType.String, "The end, in base64url."),
        ["limit"] = (JsonSchemaType.Integer, "The maximum number of items in a page."),
        ["cursor"] = (JsonSchemaType.String, "The cursor of the previous page."),
        ["reverse"] = (JsonSchemaType.Boolean, "Lists in descending order."),
        ["keys_only"] = (JsonSchemaType.Boolean, "Omits the values."),
        ["count_only"] = (JsonSchemaType.Boolean, "Returns only the number of keys."),
        ["encoding"] = (JsonSchemaType.String, "How keys and values are written in JSON: base64 (default) or utf8."),
        ["revision"] = (JsonSchemaType.Integer, "Reads the store as it was at this revision."),
        ["consistency"] = (JsonSchemaType.String, "linearizable (default) or stale."),
        ["min_revision"] = (JsonSchemaType.Integer, "Waits until this node has applied this revision."),
        ["max_staleness"] = (JsonSchemaType.String, "Fails a stale read that may be older than this, such as 2s."),
        ["prev"] = (JsonSchemaType.Boolean, "Also returns the previous item."),
        ["ttl"] = (JsonSchemaType.String, "Deletes the key after this time, such as 30s."),
        ["lease"] = (JsonSchemaType.String, "The lease to attach the key to, or the lease of the lock claim to wait for."),
        ["wait"] = (JsonSchemaType.String, "How long to wait for the claim's turn, such as 30s."),
        ["from_revision"] = (JsonSchemaType.Integer, "The first revision to report."),
        ["filter"] = (JsonSchemaType.String, "Reports only one kind of event: put or delete."),
        ["progress"] = (JsonSchemaType.String, "The interval of progress events while idle, such as 1s."),
        ["explain"] = (JsonSchemaType.Boolean, "Also reports which comparison failed."),
        ["keys"] = (JsonSchemaType.Boolean, "Also returns the lease's keys."),
        ["token"] = (JsonSchemaType.Integer, "The fencing token of the lock's holder."),
        ["force"] = (JsonSchemaType.Boolean, "Makes the change even if it endangers the quorum."),
        ["trust"] = (JsonSchemaType.Boolean, "Declares the member's own state correct, at once and without a leader."),
        ["at"] = (JsonSchemaType.Integer, "The log index whose state hash to report."),
        [LeaderRedirectMiddleware.Parameter] = (JsonSchemaType.Boolean, "Asks for a 307 to the leader if another node leads."),
        ["If-Match"] = (JsonSchemaType.String, "A mod revision in quotes, or * to require that it exists."),
        ["If-None-Match"] = (JsonSchemaType.String, "For a write, * requires that it does not exist. For a read, the ETag of a cached copy."),
        ["Last-Event-ID"] = (JsonSchemaType.Integer, "Resumes after this revision."),
        [WriteGuardMiddleware.KeyHeader] = (JsonSchemaType.String, "A retry with the same key is applied once. 1 to 64 visible ASCII characters."),
        [WriteGuardMiddleware.AckHeader] = (JsonSchemaType.Integer, "Frees the session's results up to this sequence number."),
        [WriteGuardMiddleware.FenceHeader] = (JsonSchemaType.String, "NAME=TOKEN: writes only while this token holds that lock."),
    };

#pragma warning disable VSTHRD011, VSTHRD003 // These rules prevent deadlocks on a main thread, and the server has none.
    private readonly Lazy<Task<byte[]>> _document = new(() => BuildAsync(services));

    /// <summary>Registers the generator. Schemas come from <see cref="ApiJson"/>, without reflection. Only the API's own types get named schemas.</summary>
    public static void AddServices(IServiceCollection services) => services
        .AddSingleton<IApiDescriptionProvider, OpenApiDescriptionProvider>()
        .ConfigureHttpJsonOptions(json =>
            (json.SerializerOptions.TypeInfoResolver, json.SerializerOptions.NumberHandling) = (ApiJson.Default, JsonNumberHandling.Strict))
        .AddOpenApi(DocumentName, options => options.AddOperationTransformer(CompleteOperationAsync).CreateSchemaReferenceId = type =>
            type.Type.Assembly == typeof(ApiJson).Assembly ? OpenApiOptions.CreateDefaultSchemaReferenceId(type) : null);

    public void Map(IEndpointRouteBuilder app)
    {
        RouteGroupBuilder routes = app.MapApiGroup("Help", "openapi", RequiredPermission.Authenticated).RequireNodeState(RequiredNodeState.None);
        routes.MapGetAndHead("/openapi.json", GetAsync);
    }

    /// <summary>Responds with the document.</summary>
    private async ValueTask<Problem?> GetAsync(HttpContext context, ApiRequest request)
    {
        byte[] document = await _document.Value;
#pragma warning restore VSTHRD011, VSTHRD003
        common.Apply(context.Response);
        FixedLengthBody.Write(context.Response, MediaTypes.Json, document);
        return null;
    }

    private static async Task<byte[]> BuildAsync(IServiceProvider services)
    {
        OpenApiDocument document = await services.GetRequiredKeyedService<IOpenApiDocumentProvider>(DocumentName).GetOpenApiDocumentAsync();
        document.Info = new OpenApiInfo { Title = "RaftStore", Version = ServerVersion.Text };
        document.Security = [[]];
        foreach (string scheme in new[] { "bearer", "basic" })
        {
            document.AddComponent<IOpenApiSecurityScheme>(scheme, new OpenApiSecurityScheme { Type = SecuritySchemeType.Http, Scheme = scheme });
            document.Security.Add(new OpenApiSecurityRequirement { [new OpenApiSecuritySchemeReference(scheme, document)] = [] });
        }

        return Encoding.UTF8.GetBytes(await document.SerializeAsJsonAsync(OpenApiSpecVersion.OpenApi3_1));
    }

    /// <summary>Adds the parameters and raw bodies, which have no JSON schema.</summary>
    private static Task CompleteOperationAsync(OpenApiOperation operation, OpenApiOperationTransformerContext context, CancellationToken cancellationToken)
    {
        IList<object> metadata = context.Description.ActionDescriptor.EndpointMetadata;
        (OperationDescription described, EndpointPolicy policy) = (metadata.OfType<OperationDescription>().Single(), metadata.OfType<EndpointPolicy>().Last());
        string method = context.Description.HttpMethod!;
        List<string> names = [.. described.Parameters.Split(' ', StringSplitOptions.RemoveEmptyEntries)];
        names.AddRange(policy.NodeState >= RequiredNodeState.Running ? [LeaderRedirectMiddleware.Parameter] : []);
        names.AddRange(WriteGuardMiddleware.AppliesTo(method, policy.Permission!.Value)
            ? [WriteGuardMiddleware.KeyHeader, WriteGuardMiddleware.AckHeader, WriteGuardMiddleware.FenceHeader] : []);

        // Client generators name their methods after the id, such as getKvByKey.
        operation.OperationId = method.ToLowerInvariant() + string.Concat(context.Description.RelativePath!.Split('/').Skip(1)
            .SelectMany(part => part.StartsWith('{') ? ["By", part.Trim('{', '*', '}')] : new[] { part })
            .Select(word => char.ToUpperInvariant(word[0]) + word[1..]));
        operation.Summary = described.Summary;
        operation.Parameters =
        [
            .. RoutePatternFactory.Parse(context.Description.RelativePath!).Parameters.Select(part => new OpenApiParameter
            {
                Name = part.Name, In = ParameterLocation.Path, Required = true, Schema = new OpenApiSchema { Type = JsonSchemaType.String },
            }),
            .. names.Select(name => new OpenApiParameter
            {
                Name = name,
                In = char.IsUpper(name[0]) ? ParameterLocation.Header : ParameterLocation.Query,
                Description = Parameters[name].Description,
                Schema = new OpenApiSchema { Type = Parameters[name].Type },
            }),
        ];
        OpenApiMediaType binary = new() { Schema = new OpenApiSchema { Type = JsonSchemaType.String, Format = "binary" } };
        if (described.Request == typeof(Stream))
        {
            operation.RequestBody = new OpenApiRequestBody { Content = new Dictionary<string, OpenApiMediaType> { [Octets] = binary } };
        }

        if (described.HasRawResponse && !HttpMethods.IsHead(method))
        {
            operation.Responses!["200"].Content![Octets] = binary;
        }

        return Task.CompletedTask;
    }

    /// <summary>Describes the endpoints to the OpenAPI generator, which cannot infer body types because handlers read and write bodies directly.</summary>
    private sealed class OpenApiDescriptionProvider(EndpointDataSource endpoints) : IApiDescriptionProvider
    {
        public int Order => 0;

        public void OnProvidersExecuting(ApiDescriptionProviderContext context)
        {
            foreach (RouteEndpoint endpoint in endpoints.Endpoints.OfType<RouteEndpoint>())
            {
                if (endpoint.Metadata.GetMetadata<OperationDescription>() is { } described)
                {
                    foreach (string method in endpoint.Metadata.GetRequiredMetadata<IHttpMethodMetadata>().HttpMethods)
                    {
                        context.Results.Add(Describe(endpoint, method, described));
                    }
                }
            }
        }

        public void OnProvidersExecuted(ApiDescriptionProviderContext context)
        {
        }

        private static ApiDescription Describe(RouteEndpoint endpoint, string method, OperationDescription described)
        {
            ApiDescription api = new()
            {
                HttpMethod = method,
                RelativePath = endpoint.RoutePattern.RawText!.TrimStart('/'),
                ActionDescriptor = new ActionDescriptor { EndpointMetadata = [.. endpoint.Metadata] },
            };
            if (described.Request is { } request && request != typeof(Stream))
            {
                api.ParameterDescriptions.Add(new ApiParameterDescription { Name = "body", Source = BindingSource.Body, Type = request, IsRequired = true });
                api.SupportedRequestFormats.Add(new ApiRequestFormat { MediaType = MediaTypes.Json });
            }

            bool isHead = HttpMethods.IsHead(method);
            api.SupportedResponseTypes.Add(Response(isHead || described.Response == typeof(Stream) ? null : described.Response, described.MediaType));
            api.SupportedResponseTypes.Add(Response(isHead ? null : typeof(ProblemResponse), MediaTypeNames.Application.ProblemJson, isError: true));
            return api;
        }

        private static ApiResponseType Response(Type? body, string mediaType, bool isError = false) => new()
        {
            StatusCode = StatusCodes.Status200OK,
            IsDefaultResponse = isError,
            Description = isError ? "An error (RFC 9457)." : "OK",
            Type = body,
            ApiResponseFormats = body is null ? [] : [new ApiResponseFormat { MediaType = mediaType }],
        };
    }
}

/// <summary>Endpoint metadata for the OpenAPI document.</summary>
/// <param name="Parameters">The names of the endpoint's query parameters and headers, separated by spaces.</param>
/// <param name="Request">The type of the request body: a type registered in <see cref="ApiJson"/>, <see cref="Stream"/> for raw bytes, or null for no
/// body.</param>
/// <param name="Response">The type of the response body: a type registered in <see cref="ApiJson"/>, or <see cref="Stream"/> for raw bytes.</param>
/// <param name="HasRawResponse">True if the response is raw bytes, always or by default.</param>
internal sealed record OperationDescription(string Summary, string Parameters, Type? Request, Type Response, string MediaType, bool HasRawResponse);

/// <summary>Adds an <see cref="OperationDescription"/> to an endpoint.</summary>
internal static class OperationDescriptionExtensions
{
    /// <summary>Describes an operation without a request body.</summary>
    /// <param name="mediaType">The media type of the response body.</param>
    public static void Describe<TResponse>(
        this IEndpointConventionBuilder endpoint, string summary, string parameters = "", string mediaType = MediaTypes.Json, bool isRawByDefault = false) =>
        endpoint.WithMetadata(
            new OperationDescription(summary, parameters, null, typeof(TResponse), mediaType, isRawByDefault || typeof(TResponse) == typeof(Stream)));

    /// <summary>Describes an operation with a request body.</summary>
    public static void Describe<TRequest, TResponse>(this IEndpointConventionBuilder endpoint, string summary, string parameters = "") =>
        endpoint.WithMetadata(new OperationDescription(summary, parameters, typeof(TRequest), typeof(TResponse), MediaTypes.Json, HasRawResponse: false));
}

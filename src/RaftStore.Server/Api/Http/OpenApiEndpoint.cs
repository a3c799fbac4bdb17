using System.Net.Mime;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using Microsoft.AspNetCore.Mvc.Abstractions;
using Microsoft.AspNetCore.Mvc.ApiExplorer;
using Microsoft.AspNetCore.Mvc.ModelBinding;
using Microsoft.AspNetCore.OpenApi;
using Microsoft.AspNetCore.Routing.Patterns;
using Microsoft.OpenApi;
using RaftStore.Contracts;
using RaftStore.Server.Middleware;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;

namespace RaftStore.Server.Api.Http;

/// <summary>
/// <c>GET /openapi.json</c>: describes every endpoint that has an <see cref="OperationDescription"/>. The document is
/// built on first use.
/// </summary>
internal sealed class OpenApiEndpoint(IServiceProvider services, CommonHeaders common)
{
    private const string DocumentName = "v1";
    private const string Octets = MediaTypeNames.Application.Octet;

#pragma warning disable VSTHRD011, VSTHRD003 // These rules prevent deadlocks on a main thread, and the server has none.
    private readonly Lazy<Task<byte[]>> _document = new(() => BuildAsync(services));

    /// <summary>
    /// Registers the generator. Schemas come from <see cref="ApiJson"/>, without reflection. Only the API's own types
    /// get named schemas.
    /// </summary>
    public static void AddServices(IServiceCollection services) =>
        services
            .AddSingleton<IApiDescriptionProvider, OpenApiDescriptionProvider>()
            .ConfigureHttpJsonOptions(json =>
            {
                json.SerializerOptions.TypeInfoResolver = ApiJson.Default;
                json.SerializerOptions.NumberHandling = JsonNumberHandling.Strict;
            })
            .AddOpenApi(DocumentName, options =>
            {
                options.AddOperationTransformer(CompleteOperationAsync);
                options.CreateSchemaReferenceId = type =>
                    type.Type.Assembly == typeof(ApiJson).Assembly
                        ? OpenApiOptions.CreateDefaultSchemaReferenceId(type)
                        : null;
            });

    public void Map(IEndpointRouteBuilder app)
    {
        RouteGroupBuilder routes = app.MapApiGroup("Help", "openapi", RequiredPermission.Authenticated)
            .Needs(kind: null);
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
        OpenApiDocument document = await services
            .GetRequiredKeyedService<IOpenApiDocumentProvider>(DocumentName)
            .GetOpenApiDocumentAsync();
        document.Info = new OpenApiInfo { Title = "RaftStore", Version = ServerVersion.Text };

        // The empty requirement means that a request may also come without credentials.
        document.Security =
        [
            [],
        ];
        foreach (string scheme in new[] { "bearer", "basic" })
        {
            document.AddComponent<IOpenApiSecurityScheme>(
                scheme,
                new OpenApiSecurityScheme { Type = SecuritySchemeType.Http, Scheme = scheme }
            );
            document.Security.Add(
                new OpenApiSecurityRequirement { [new OpenApiSecuritySchemeReference(scheme, document)] = [] }
            );
        }

        return Encoding.UTF8.GetBytes(await document.SerializeAsJsonAsync(OpenApiSpecVersion.OpenApi3_1));
    }

    /// <summary>Adds the parameters and raw bodies, which have no JSON schema.</summary>
    private static Task CompleteOperationAsync(
        OpenApiOperation operation,
        OpenApiOperationTransformerContext context,
        CancellationToken cancellationToken
    )
    {
        IList<object> metadata = context.Description.ActionDescriptor.EndpointMetadata;
        OperationDescription described = metadata.OfType<OperationDescription>().Single();
        EndpointPolicy policy = metadata.OfType<EndpointPolicy>().Last();
        string method = context.Description.HttpMethod!;

        // Besides the endpoint's own parameters, list those that middleware handles for it.
        List<Parameter> rows = [.. policy.Parameters!];
        if (policy.Kind >= RequestKind.Administration)
        {
            rows.Add(Parameters.Redirect);
        }

        if (WriteGuardMiddleware.AppliesTo(method, policy.Permission!.Value))
        {
            rows.AddRange(Parameters.WriteGuards);
        }

        // Client generators name their methods after the id, such as getKvByKey.
        operation.OperationId =
            method.ToLowerInvariant()
            + string.Concat(
                context
                    .Description.RelativePath!.Split('/')
                    .Skip(1)
                    .SelectMany(part => part.StartsWith('{') ? ["By", part.Trim('{', '*', '}')] : part.Split('-'))
                    .Select(word => char.ToUpperInvariant(word[0]) + word[1..])
            );
        operation.Summary = described.Summary;
        operation.Parameters =
        [
            .. RoutePatternFactory
                .Parse(context.Description.RelativePath!)
                .Parameters.Select(part => new OpenApiParameter
                {
                    Name = part.Name,
                    In = ParameterLocation.Path,
                    Required = true,
                    Schema = new OpenApiSchema { Type = JsonSchemaType.String },
                }),
            .. rows.SelectMany(row =>
                row is BytesParameter bytes
                    ?
                    [
                        Describe(row, row.Name, row.Description),
                        Describe(row, bytes.Base64Name, $"The {row.Name}, in base64url."),
                    ]
                    : new[] { Describe(row, row.Name, row.Description) }
            ),
        ];
        OpenApiMediaType binary = new()
        {
            Schema = new OpenApiSchema { Type = JsonSchemaType.String, Format = "binary" },
        };
        if (described.Request == typeof(Stream))
        {
            operation.RequestBody = new OpenApiRequestBody
            {
                Content = new Dictionary<string, IOpenApiMediaType> { [Octets] = binary },
            };
        }

        if (described.HasRawResponse && !HttpMethods.IsHead(method))
        {
            operation.Responses!["200"].Content![Octets] = binary;
        }

        return Task.CompletedTask;
    }

    private static OpenApiParameter Describe(Parameter row, string name, string description) =>
        new()
        {
            Name = name,
            In = row is HeaderParameter ? ParameterLocation.Header : ParameterLocation.Query,
            Description = description,
            Schema = new OpenApiSchema
            {
                Type = row.Type,
                Enum = row.Choices?.Select(choice => (JsonNode)choice).ToList(),
                Minimum = row.Range?.Min.ToString(CultureInfo.InvariantCulture),
                Maximum = row.Range is { Max: < long.MaxValue and long max }
                    ? max.ToString(CultureInfo.InvariantCulture)
                    : null,
            },
        };

    /// <summary>
    /// Describes the endpoints to the OpenAPI generator, which cannot infer body types because handlers read and write
    /// bodies directly.
    /// </summary>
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

        public void OnProvidersExecuted(ApiDescriptionProviderContext context) { }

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
                api.ParameterDescriptions.Add(
                    new ApiParameterDescription
                    {
                        Name = "body",
                        Source = BindingSource.Body,
                        Type = request,
                        IsRequired = true,
                    }
                );
                api.SupportedRequestFormats.Add(new ApiRequestFormat { MediaType = MediaTypes.Json });
            }

            bool isHead = HttpMethods.IsHead(method);
            api.SupportedResponseTypes.Add(
                Response(
                    isHead || described.Response == typeof(Stream) ? null : described.Response,
                    described.MediaType
                )
            );
            api.SupportedResponseTypes.Add(
                Response(isHead ? null : typeof(ProblemResponse), MediaTypeNames.Application.ProblemJson, isError: true)
            );
            return api;
        }

        private static ApiResponseType Response(Type? body, string mediaType, bool isError = false) =>
            new()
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
/// <param name="Request">
/// The type of the request body: a type registered in <see cref="ApiJson"/>, <see cref="Stream"/> for raw bytes, or
/// null for no body.
/// </param>
/// <param name="Response">
/// The type of the response body: a type registered in <see cref="ApiJson"/>, or <see cref="Stream"/> for raw bytes.
/// </param>
/// <param name="HasRawResponse">True if the response is raw bytes, always or by default.</param>
internal sealed record OperationDescription(
    string Summary,
    Type? Request,
    Type Response,
    string MediaType,
    bool HasRawResponse
);

/// <summary>
/// Adds an <see cref="OperationDescription"/> to an endpoint, and sets its <see cref="EndpointPolicy.Parameters"/>.
/// </summary>
internal static class OperationDescriptionExtensions
{
    /// <summary>Describes an operation without a request body.</summary>
    /// <param name="mediaType">The media type of the response body.</param>
    public static void Describe<TResponse>(
        this IEndpointConventionBuilder endpoint,
        string summary,
        Parameter[]? parameters = null,
        string mediaType = MediaTypes.Json,
        bool isRawByDefault = false
    ) =>
        Add(
            endpoint,
            parameters,
            new OperationDescription(
                summary,
                null,
                typeof(TResponse),
                mediaType,
                isRawByDefault || typeof(TResponse) == typeof(Stream)
            )
        );

    /// <summary>Describes an operation with a request body.</summary>
    public static void Describe<TRequest, TResponse>(
        this IEndpointConventionBuilder endpoint,
        string summary,
        Parameter[]? parameters = null
    ) =>
        Add(
            endpoint,
            parameters,
            new OperationDescription(
                summary,
                typeof(TRequest),
                typeof(TResponse),
                MediaTypes.Json,
                HasRawResponse: false
            )
        );

    private static void Add(
        IEndpointConventionBuilder endpoint,
        Parameter[]? parameters,
        OperationDescription description
    ) => endpoint.WithMetadata(description).WithPolicy(policy => policy with { Parameters = parameters ?? [] });
}

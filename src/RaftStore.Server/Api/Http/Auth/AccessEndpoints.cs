using RaftStore.Contracts;
using RaftStore.Server.Requests;
using RaftStore.Server.Responses;
using RaftStore.Services.Accounts;

namespace RaftStore.Server.Api.Http.Auth;

/// <summary>
/// The parts of <c>/v1/auth</c> that concern issuers, which are external identity providers: their list, single
/// sign-on, and the access file. The access file holds all roles, users and issuers in one document.
/// </summary>
internal sealed class AccessEndpoints(
    AuthService auth,
    AccessService access,
    SignOnService signOn,
    IssuerKeys keys,
    CommonHeaders common
)
{
    /// <summary>
    /// The longest access file. It has room for all the records that a cluster may have, at 400 bytes each.
    /// </summary>
    private const int MaxFileBytes = 4 << 20;

    private static readonly JsonLimits FileLimits = new(MaxDepth: 12, MaxItems: 10 * AuthView.MaxRecords);

    public void Map(IEndpointRouteBuilder app)
    {
        RouteGroupBuilder routes = app.MapApiGroup("Auth", "auth", RequiredPermission.Auth);
        routes
            .MapGetAndHead(
                "/v1/auth/issuers",
                auth.Show(common, rules => new IssuerList(
                    [.. rules.Issuers.Select(issuer => AccessJson.ToIssuerInfo(issuer, keys.FailureOf(issuer.Name)))],
                    rules.Revision
                ))
            )
            .Describe<IssuerList>("List the issuers whose tokens are logins");
        routes
            .MapDelete("/v1/auth/issuers/{name}", DeleteIssuerAsync)
            .Describe<NameResponse>("Delete an issuer, and the people who have signed on there");
        routes
            .MapGetAndHead("/v1/auth/access", auth.Show(common, AccessJson.ToFile))
            .Describe<AccessFile>("Read all roles, users and issuers, without secrets");
        routes
            .MapPost<ApplyAccessRequest>("/v1/auth/access", ApplyAsync, FileLimits)
            .WithBodyLimit(BodyLimits.Json(MaxFileBytes))
            .Describe<ApplyAccessRequest, ApplyAccessResponse>(
                "Create or change roles, users and issuers, in one change"
            );

        RouteGroupBuilder anonymous = app.MapApiGroup("Auth", "login", RequiredPermission.None);
        anonymous
            .MapGetAndHead("/v1/auth/sign-on", (context, _) =>
                new(Write(context, new SignOnProviders(signOn.Providers)))
            )
            .Describe<SignOnProviders>("List the issuers at which people can sign on");
        anonymous
            .MapPost<SignOnStartRequest>("/v1/auth/sign-on/start", StartSignOnAsync)
            .Describe<SignOnStartRequest, SignOnStart>("Begin a single sign-on");
        anonymous
            .MapPost<SignOnFinishRequest>("/v1/auth/sign-on/finish", FinishSignOnAsync)
            .Describe<SignOnFinishRequest, NewTokenResponse>("Exchange an issuer's code for a token");
    }

    /// <summary>Handles <c>DELETE /v1/auth/issuers/{name}</c>.</summary>
    private async ValueTask<Problem?> DeleteIssuerAsync(HttpContext context, ApiRequest request)
    {
        string name = AuthJson.NameIn(request);
        Problem? refused = AuthJson.CheckName(name)
            ?? await auth.ChangeAsync(request.Call, rules =>
                rules.FindIssuer(name) is { } issuer
                    ? AccessPlan.RemoveIssuer(rules, issuer)
                    : AuthChangeResult.Refuse(ProblemType.IssuerNotFound, $"There is no issuer '{name}'.")
            );
        return refused ?? Write(context, new NameResponse(name));
    }

    /// <summary>Handles <c>POST /v1/auth/access</c>.</summary>
    private async ValueTask<Problem?> ApplyAsync(HttpContext context, ApiRequest request, ApplyAccessRequest body)
    {
        if (AccessJson.Validate(body, out WantedAccess wanted) is { } invalid)
        {
            return invalid;
        }

        (ApplyAccessResponse? result, Problem? refused) = await access.ApplyAsync(
            request.Call,
            wanted,
            body.DryRun,
            body.Revision
        );
        return refused ?? Write(context, result!);
    }

    /// <summary>Handles <c>POST /v1/auth/sign-on/start</c>.</summary>
    private async ValueTask<Problem?> StartSignOnAsync(HttpContext context, ApiRequest request, SignOnStartRequest body)
    {
        (SignOnStart? start, Problem? refused) = await signOn.StartAsync(body);
        return refused ?? Write(context, start!);
    }

    /// <summary>Handles <c>POST /v1/auth/sign-on/finish</c>.</summary>
    private async ValueTask<Problem?> FinishSignOnAsync(
        HttpContext context,
        ApiRequest request,
        SignOnFinishRequest body
    )
    {
        (NewTokenResponse? login, Problem? refused) = await signOn.FinishAsync(request.Call, body);
        return refused ?? Write(context, login!);
    }

    private Problem? Write<T>(HttpContext context, T body) => common.WriteUncachedJson(context.Response, body);
}

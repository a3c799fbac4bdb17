namespace RaftStore.Server.Middleware;

/// <summary>Middleware that either rejects a request or passes it on. The middleware allocates nothing unless the check has to wait.</summary>
internal abstract class GuardMiddleware(RequestDelegate next)
{
    /// <summary>Runs the check, and then the rest of the pipeline if the check passed.</summary>
    public Task InvokeAsync(HttpContext context)
    {
        ApiRequest request = ApiRequest.Of(context);
        ValueTask<Problem?> check = CheckAsync(context, request);
#pragma warning disable VSTHRD103 // The result is read only if the check has completed.
        return check.IsCompletedSuccessfully ? ContinueAsync(context, request, check.Result) : WaitAndContinueAsync(context, request, check);
#pragma warning restore VSTHRD103
    }

    /// <summary>Checks a request.</summary>
    /// <returns>Null if the request may proceed; otherwise the error to respond with.</returns>
    protected abstract ValueTask<Problem?> CheckAsync(HttpContext context, ApiRequest request);

    private Task ContinueAsync(HttpContext context, ApiRequest request, Problem? problem)
    {
        request.Problem = problem;
        return problem is null ? next(context) : Task.CompletedTask;
    }

    private async Task WaitAndContinueAsync(HttpContext context, ApiRequest request, ValueTask<Problem?> check) =>
        await ContinueAsync(context, request, await check);
}

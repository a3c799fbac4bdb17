using RaftStore.Kv;
using RaftStore.Kv.Reads;
using RaftStore.Server.Middleware;
using RaftStore.Services.Errors;
using RaftStore.Services.Keys;

namespace RaftStore.Server.Api.Http;

/// <summary><c>/v1/cluster/settings</c>: shows the cluster's settings, and changes several of them at once.</summary>
internal sealed class SettingsEndpoint(KvService store, BodyReader bodies, CommonHeaders common)
{
    /// <summary>Answers a request.</summary>
    public async ValueTask<Problem?> HandleAsync(HttpContext context, ApiRequest request)
    {
        bool isChange = HttpMethods.IsPatch(context.Request.Method);
        if (ParseStale(request.Target, !isChange, out bool isStale) is { } malformed)
        {
            return malformed;
        }

        List<KvSettingChange> changes = [];
        if (isChange)
        {
            using BodyBuffer body = bodies.NewBuffer();
            if ((await bodies.ReadJsonAsync(context, request.Route, body) ?? SettingsJson.Parse(body.Bytes, out changes)) is { } refused)
            {
                return refused;
            }
        }

        ReadOutcome read = isChange
            ? await store.ChangeSettingsAsync(request.Call, changes) : await store.ReadAsync(request.Call, new ReadConstraints(isStale));
        return read.Problem ?? Write(context, read.View!);
    }

    private static Problem? ParseStale(RequestTarget target, bool isRead, out bool stale)
    {
        stale = false;
        QueryReader query = new(target.Query);
        while (query.Next())
        {
            if (!isRead || query.Name is not "consistency")
            {
                return KvParameterNames.Unknown(query.Name);
            }

            stale = query.Value is "stale";
            if (!stale && query.Value is not "linearizable")
            {
                return new Problem(ProblemType.InvalidParameter, "'consistency' must be linearizable or stale.");
            }
        }

        return null;
    }

    private Problem? Write(HttpContext context, KvView view)
    {
        common.Apply(context.Response, view.Revision);
        WholeBody.Write(context.Response, MediaTypes.Json, SettingsJson.Format(view.Limits));
        return null;
    }
}

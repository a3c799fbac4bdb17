using System.Collections.Frozen;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;

namespace RaftStore.Server.Api.Http;

/// <summary>All routes. Immutable.</summary>
/// <param name="rows">The routes, the most used pattern first. If two patterns match a path, the first one counts.</param>
/// <param name="elsewhere">Answers requests for any other path.</param>
internal sealed class RouteTable(IReadOnlyList<ApiRoute> rows, ApiRoute elsewhere)
{
    private readonly ApiRoute[] _patterns = [.. rows.Where(route => !route.IsWhole)];

    private readonly FrozenDictionary<string, ApiRoute>.AlternateLookup<ReadOnlySpan<char>> _whole = rows.Where(route => route.IsWhole)
        .ToFrozenDictionary(route => route.Path).GetAlternateLookup<ReadOnlySpan<char>>();

    /// <summary>The routes.</summary>
    public IReadOnlyList<ApiRoute> Rows => rows;

    /// <summary>The routes, and what answers requests for any other path.</summary>
    public IEnumerable<ApiRoute> All => rows.Append(elsewhere);

    /// <summary>Only health and metrics, for everybody.</summary>
    public RouteTable ForMetrics() => new(
        [.. rows.Where(route => route is { IsProbe: true, Path: not "/version" }).Select(route => route with { Permission = RequiredPermission.None })],
        elsewhere with { Handle = (_, _) => new(new Problem(ProblemType.NotFound, "This address serves only /metrics, /livez, /readyz and /health.")) });

    /// <summary>The route for a path.</summary>
    public ApiRoute Find(ReadOnlySpan<char> path)
    {
        foreach (ApiRoute route in _patterns)
        {
            if (route.Matches(path))
            {
                return route;
            }
        }

        return _whole.TryGetValue(path, out ApiRoute? found) ? found : elsewhere;
    }
}

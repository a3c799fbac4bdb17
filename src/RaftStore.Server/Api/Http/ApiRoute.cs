using RaftStore.Server.Metrics;
using RaftStore.Server.Middleware;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;

namespace RaftStore.Server.Api.Http;

/// <summary>Answers a request.</summary>
/// <returns>The error to answer with, or null if the answer is written.</returns>
internal delegate ValueTask<Problem?> ApiHandler(HttpContext context, ApiRequest request);

/// <summary>What a route needs from the node. Each value includes the ones before it.</summary>
internal enum Needs
{
    /// <summary>Nothing: the route always answers.</summary>
    Nothing,

    /// <summary>A formed cluster.</summary>
    Cluster,

    /// <summary>A node that is not shutting down.</summary>
    Running,

    /// <summary>A loaded state that is not known to be wrong.</summary>
    State,
}

/// <summary>One route of the API.</summary>
/// <param name="Name">Its name in metrics; several routes may share one.</param>
/// <param name="Path">The path. <c>{…}</c> matches one segment, <c>{**…}</c> the whole rest.</param>
/// <param name="Methods">The allowed methods, as in an <c>Allow</c> header.</param>
/// <param name="Needs">What the node must be able to do.</param>
/// <param name="Permission">The right that a caller must have.</param>
/// <param name="Handle">Answers a request. Null if the next middleware answers instead.</param>
internal sealed record ApiRoute(string Name, string Path, string Methods, Needs Needs, RequiredPermission Permission, ApiHandler? Handle)
{
    private readonly string _before = Path.Split('{')[0];
    private readonly string _after = Path.Split('}') is [_, string rest] ? rest : "";
    private readonly bool _takesAll = Path.Contains("{**", StringComparison.Ordinal);

    /// <summary>The path with its parts in capitals, such as <c>/v1/kv/KEY</c>, for messages.</summary>
    public string Example { get; } = Path.Split('{', '}') is [var before, var part, var after] ? before + part.Trim('*').ToUpperInvariant() + after : Path;

    /// <summary>True if it has a single path.</summary>
    public bool IsWhole { get; } = !Path.Contains('{');

    /// <summary>True for health checks and the like, which are exempt from the rate limit.</summary>
    public bool IsUnlimited { get => field || IsProbe; init; }

    /// <summary>True for health, metrics and the version. They have no data, and machines call them by any host name.</summary>
    public bool IsProbe { get; init; }

    /// <summary>True for a method of etcd's API. Its clients do not repeat a refused write, so it waits for a node that starts, and is served by one
    /// that stops.</summary>
    public bool IsEtcd { get; init; }

    /// <summary>True if its handler also gets those who are not logged in, and refuses them itself (<see cref="Caller.Refusal"/>).</summary>
    public bool AdmitsStrangers { get; init; }

    /// <summary>True if answering is so quick that it may run on a thread that others wait for.</summary>
    public bool IsShort { get; init; }

    /// <summary>True if its requests may wait for other requests, as watches and locks do. A DELETE never does.</summary>
    public bool IsLongRunning { get; init; }

    /// <summary>The longest body that it takes.</summary>
    public BodyLimit BodyLimit { get; init; } = BodyLimits.SmallJson;

    /// <summary>The route's request counters.</summary>
    public RouteTraffic Traffic { get; init; } = new();

    /// <summary>Whether the path belongs to this route.</summary>
    public bool Matches(ReadOnlySpan<char> path)
    {
        if (IsWhole)
        {
            return path.SequenceEqual(Path);
        }

        if (!path.StartsWith(_before, StringComparison.Ordinal) || _takesAll)
        {
            return _takesAll && path.StartsWith(_before, StringComparison.Ordinal);
        }

        ReadOnlySpan<char> rest = path[_before.Length..];
        return rest.EndsWith(_after, StringComparison.Ordinal) && rest[..^_after.Length] is { Length: > 0 } segment && !segment.Contains('/');
    }

    /// <summary>Whether the route allows that method.</summary>
    public bool Has(string method)
    {
        foreach (Range part in Methods.AsSpan().Split(", "))
        {
            if (Methods.AsSpan(part).SequenceEqual(method))
            {
                return true;
            }
        }

        return false;
    }
}

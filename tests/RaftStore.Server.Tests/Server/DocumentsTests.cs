using RaftStore.Server.Requests;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Auth;
using RaftStore.Services.Status;

namespace RaftStore.Server.Tests;

/// <summary><c>docs/http-api.md</c> lists what the server serves, and nothing else.</summary>
public sealed class DocumentsTests(OneNode node) : IClassFixture<OneNode>
{
    [Fact]
    public void HttpApi_EveryErrorType_IsListed()
    {
        string[] lines = Lines();

        Assert.All(ProblemAssert.Types, type =>
            Assert.Contains(lines, line => line.StartsWith($"| {type.Status} | `{type.Name}` |"))
        );
        Assert.Equal(
            ProblemAssert.Types.Count,
            lines.Count(line =>
                line.Length > 5 && line.StartsWith("| ") && char.IsAsciiDigit(line[2]) && line[5..].StartsWith(" | `")
            )
        );
    }

    [Fact]
    public void HttpApi_EveryParameter_IsNamed()
    {
        string document = string.Join('\n', Lines());

        foreach (
            Parameter parameter in typeof(Parameters)
                .GetFields()
                .Select(field => field.GetValue(null))
                .OfType<Parameter>()
        )
        {
            Assert.Contains(parameter.Name, document);
        }
    }

    [Fact]
    public void HttpApi_TableOfRoutes_MatchesTheServer()
    {
        IEnumerable<string> rows = MappedRoute
            .Of(node.Server)
            .Where(route =>
                route.Etcd is null
                && route.Policy.MetricName != "etcd"
                && !(route.Policy.IsOnMetricsPort && route.Path.LastIndexOf('/') > 0)
            )
            .Select(route =>
                $"| `{route.Path.Replace("**", "")}` | {string.Join(", ", route.Methods)} | "
                + $"{NameOf(route.Policy.Kind)} | {(route.Permission == RequiredPermission.None ? "" : NameOf(route.Permission))} |"
            );

        IEnumerable<string> table = Lines().SkipWhile(line => !line.StartsWith("| path | methods |")).Skip(2);

        Assert.Equal(
            rows.Order(StringComparer.Ordinal),
            table.TakeWhile(line => line.Length > 0).Order(StringComparer.Ordinal)
        );
    }

    private static string NameOf(RequiredPermission permission) =>
        permission.ToString().Replace(", OrSelf", ", or none to change your own password").ToLowerInvariant();

    private static string NameOf(RequestKind? kind) =>
        kind switch
        {
            null => "",
            RequestKind.ClusterStatus => "a formed cluster",
            RequestKind.Administration => "a node that is not shutting down",
            RequestKind.StaleRead => "a serving node",
            _ => throw new ArgumentOutOfRangeException(nameof(kind), kind, "No route needs that."),
        };

    private static string[] Lines() => File.ReadAllLines(Path.Combine(Repository.Root, "docs", "http-api.md"));
}

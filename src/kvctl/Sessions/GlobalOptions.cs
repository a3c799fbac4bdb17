using System.Net.Security;
using RaftStore.Client;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Sessions;

/// <summary>The global options. <see cref="OptionScope"/> says which commands take them.</summary>
internal sealed class GlobalOptions
{
    /// <summary>
    /// The addresses used by the nodes that <c>scripts/cluster.sh</c> starts, and by a server that is started without
    /// flags.
    /// </summary>
    public const string DefaultEndpoints = "127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403,127.0.0.1:7400";

    private const int ClusterIdLength = 16;

    private readonly TextOption _endpoints = new(
        "--endpoints",
        "URL,…",
        "Client addresses of one or more nodes, separated by commas. Default: KVCTL_ENDPOINTS, else the current "
            + "context, else 127.0.0.1 at ports 7401, 7402, 7403 and 7400."
    );

    private readonly TextOption _context = new(
        "--context",
        "NAME",
        "A cluster saved with kvctl context add. Default: the current context."
    );

    private readonly TextOption _clusterId = new(
        "--cluster-id",
        "ID",
        "Refuse to talk to any cluster but this one; kvctl status shows the id. Default: KVCTL_CLUSTER_ID, else the id of the saved context."
    );

    private readonly TextOption _timeout = new(
        "--timeout",
        "DURATION",
        "How long one request may take, retries included, such as 500ms or 1m. Raise it if the nodes are slow or far away. "
            + "Default: KVCTL_TIMEOUT, else 10s."
    );

    private readonly TextOption _output = new("--output", "text|json", "text, or json for scripts.", "-o")
    {
        DefaultValueFactory = _ => "text",
    };

    private readonly TextOption _consistency = SharedOptions.Text(
        "--consistency",
        "linearizable|stale",
        "linearizable",
        "linearizable: sees every earlier write. stale: reads one node's state, even without a quorum."
    );

    private readonly TextOption _caFile = new(
        "--cacert",
        "FILE",
        "The CA certificates to trust, in PEM. Implies https. Default: KVCTL_CACERT, else "
            + "those of the saved context or the system."
    );
    private readonly TextOption _certificate = new(
        "--cert",
        "FILE",
        "The client certificate, in PEM. Implies https. Default: KVCTL_CERT."
    );
    private readonly TextOption _key = new("--key", "FILE", "The key of --cert. Default: KVCTL_KEY.");

    public Credentials Credentials { get; } = new();

    public void AddTo(RootCommand root)
    {
        root.AddRecursive(
            _endpoints,
            _context,
            _clusterId,
            _timeout,
            _output,
            _consistency,
            _caFile,
            _certificate,
            _key
        );
        Credentials.AddTo(root);
    }

    /// <summary>Whether to print JSON.</summary>
    public bool IsJson(ParseResult parsed) =>
        parsed.GetValue(_output) switch
        {
            "json" => true,
            "text" => false,
            { } other => throw new UsageException($"--output '{other}' must be text or json"),
            null => false,
        };

    public ReadConsistency Consistency(ParseResult parsed) =>
        parsed.GetValue(_consistency) switch
        {
            "linearizable" => ReadConsistency.Linearizable,
            "stale" => ReadConsistency.Stale,
            var other => throw new UsageException($"--consistency '{other}' must be linearizable or stale"),
        };

    public TimeSpan Timeout(ParseResult parsed, CommandIo io) =>
        parsed.GetValue(_timeout) is { } given
            ? Durations.Parse("--timeout", given)
            : Durations.Parse("KVCTL_TIMEOUT", io.Variable("KVCTL_TIMEOUT") ?? "10s");

    /// <summary>The TLS options; null for the system's defaults.</summary>
    /// <param name="saved">The CA file of the context in use.</param>
    public SslClientAuthenticationOptions? Tls(ParseResult parsed, CommandIo io, string? saved) =>
        TlsFiles.Read(
            "--cacert",
            CaFile(parsed, io) ?? saved,
            Path(parsed, io, _certificate, "KVCTL_CERT"),
            Path(parsed, io, _key, "KVCTL_KEY")
        );

    /// <summary>The file in <c>--cacert</c> or <c>KVCTL_CACERT</c>; null if neither is set.</summary>
    public string? CaFile(ParseResult parsed, CommandIo io) => Path(parsed, io, _caFile, "KVCTL_CACERT");

    /// <summary>
    /// Selects the cluster. The endpoints come from the command line, or else from KVCTL_ENDPOINTS, or else from the
    /// current saved context. Endpoints without a scheme use https if there are TLS files, or another one does.
    /// </summary>
    public TargetCluster Target(ParseResult parsed, CommandIo io)
    {
        string? given = parsed.GetValue(_endpoints);
        string? name = parsed.GetValue(_context);
        if (given is not null && (name is not null || string.IsNullOrWhiteSpace(given)))
        {
            throw new UsageException(name is null ? "--endpoints is empty" : "give either --endpoints or --context");
        }

        string source = given is null ? "KVCTL_ENDPOINTS" : "--endpoints";
        string? text = given ?? (name is null ? io.Environment(source) : null);
        SavedContext? context = null;
        if (string.IsNullOrWhiteSpace(text))
        {
            var file = ContextFile.Read(io);
            name ??= file.Current;
            context = name is null ? null : file.Get(name);
            source = $"context {name}";
            text = context?.Endpoints;
        }

        bool usesTls =
            (CaFile(parsed, io) ?? context?.CaFile ?? Path(parsed, io, _certificate, "KVCTL_CERT")) is not null
            || text?.Contains("https://", StringComparison.OrdinalIgnoreCase) == true;
        List<Uri> endpoints = ParseEndpoints(source, text ?? DefaultEndpoints, usesTls ? "https://" : "http://");
        if (
            (parsed.GetValue(_caFile) ?? parsed.GetValue(_certificate)) is not null
            && endpoints.Any(endpoint => endpoint.Scheme == "http")
        )
        {
            throw new UsageException($"--cacert and --cert need TLS; use https:// in {source}");
        }

        return new TargetCluster(
            endpoints,
            IsExplicit: text is not null,
            ClusterId(parsed, io) ?? context?.ClusterId,
            context
        );
    }

    private static string? Path(ParseResult parsed, CommandIo io, TextOption option, string variable) =>
        parsed.GetValue(option) ?? io.Variable(variable);

    private string? ClusterId(ParseResult parsed, CommandIo io)
    {
        string? given = parsed.GetValue(_clusterId);
        string source = given is null ? "KVCTL_CLUSTER_ID" : "--cluster-id";
        string id = (given ?? io.Environment(source))?.Trim() ?? "";
        if (id.Length == 0)
        {
            return null;
        }

        if (id.Length != ClusterIdLength || !id.All(char.IsAsciiHexDigit))
        {
            throw new UsageException(
                $"{source} '{id}' is not a cluster's id: that is {ClusterIdLength} hexadecimal digits, and kvctl status shows it"
            );
        }

        return id.ToLowerInvariant();
    }

    /// <summary>Parses addresses that are separated by commas.</summary>
    /// <exception cref="UsageException">An address is invalid, or the list is empty.</exception>
    private static List<Uri> ParseEndpoints(string source, string text, string defaultScheme)
    {
        var endpoints = new List<Uri>();
        foreach (string part in text.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries))
        {
            string url = part.Contains("://") ? part : defaultScheme + part;
            if (
                !Uri.TryCreate(url, UriKind.Absolute, out Uri? endpoint)
                || endpoint.Scheme is not ("http" or "https")
                || endpoint.PathAndQuery != "/"
                || endpoint.UserInfo.Length > 0
                || endpoint.Fragment.Length > 0
            )
            {
                throw new UsageException($"{source}: '{part}' is not http://HOST:PORT or https://HOST:PORT");
            }

            if (!endpoints.Contains(endpoint))
            {
                endpoints.Add(endpoint);
            }
        }

        if (endpoints.Count == 0)
        {
            throw new UsageException($"{source} names no endpoint");
        }

        return endpoints;
    }
}

/// <summary>The cluster that a command talks to.</summary>
/// <param name="Endpoints">The client addresses of the cluster's nodes.</param>
/// <param name="IsExplicit">
/// True if the user specified the endpoints. The default endpoints are only guesses, so it is normal for some of them
/// to be unreachable.
/// </param>
/// <param name="ClusterId">The expected cluster id; null to accept the cluster at the endpoints.</param>
/// <param name="Context">The saved context that supplied the endpoints, or null.</param>
internal sealed record TargetCluster(
    IReadOnlyList<Uri> Endpoints,
    bool IsExplicit,
    string? ClusterId,
    SavedContext? Context
);

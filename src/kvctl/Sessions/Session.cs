using System.CommandLine.Parsing;
using System.Diagnostics;
using System.Net.Http.Headers;
using System.Net.Security;
using System.Text.Json.Serialization.Metadata;
using RaftStore.Client;
using RaftStore.Contracts;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Sessions;

/// <summary>One run of a command: its options, its client and its output.</summary>
internal sealed class Session : IDisposable
{
    /// <summary>
    /// <c>kvctl lock</c> passes the lock's fencing token to its child process in this variable. If
    /// <c>RAFTSTORE_FENCE</c> is set, kvctl sends its value as the fencing token of each write.
    /// </summary>
    public const string FenceVariable = "RAFTSTORE_FENCE";

    private const int MaxKeyBytes = Kv.HardLimits.MaxKeyBytes;

    private readonly string? _message;
    private RaftStoreClient? _client;

    /// <summary>True if standard output carries a file, so that results must go to standard error.</summary>
    private bool _isOutputTaken;

    // These are lazy, so that a command reads certificates and credentials only if it needs them.
    private readonly Lazy<SslClientAuthenticationOptions?> _tls;
    private readonly Lazy<AuthenticationHeaderValue?> _authorization;
    private readonly Lazy<TokenFile?> _tokenFile;

    public Session(ParseResult parsed, GlobalOptions options, CommandIo io)
    {
        Parsed = parsed;
        Io = io;
        _message = (parsed.GetResult("--message") as OptionResult)?.GetValueOrDefault<string>();
        if (Utf8Bytes("message", _message ?? "").Length > Kv.ChangeNote.MaxMessageBytes)
        {
            throw new UsageException($"--message may have {Kv.ChangeNote.MaxMessageBytes} bytes; shorten it");
        }

        IsJson = options.IsJson(parsed);
        Consistency = options.Consistency(parsed);
        Timeout = options.Timeout(parsed, io);
        TargetCluster target = options.Target(parsed, io);
        _tls = new Lazy<SslClientAuthenticationOptions?>(() => options.Tls(parsed, io, target.Context?.CaFile));
        CaFile = options.CaFile(parsed, io);

        // Only backups are read from another host than the cluster's.
        bool readsBackups =
            parsed.CommandResult.Command.FullName().StartsWith("kvctl backup", StringComparison.Ordinal)
            || parsed.GetResult("--from-backup") is not null;
        if (io.OwnsProcess && (CaFile ?? target.Context?.CaFile) is not null && !readsBackups)
        {
            SystemCas.Hide();
        }

        ClusterId = target.ClusterId;
        Endpoints = target.Endpoints;
        HasExplicitEndpoints = target.IsExplicit;
        IsContext = target.Context is not null;
        _tokenFile = new Lazy<TokenFile?>(() => options.Credentials.OpenTokenFile(parsed, io));
        _authorization = new Lazy<AuthenticationHeaderValue?>(() =>
            options.Credentials.Read(parsed, io, target.Endpoints, HasCertificate)
        );
    }

    public ParseResult Parsed { get; }

    public CommandIo Io { get; }

    public bool IsJson { get; }

    public ReadConsistency Consistency { get; }

    public TimeSpan Timeout { get; }

    /// <summary>How long one connection attempt may take.</summary>
    public TimeSpan ConnectTimeout => TimeSpan.FromSeconds(Math.Max(1, Timeout.TotalSeconds / 10));

    /// <summary>The TLS options; null for the system's defaults.</summary>
    public SslClientAuthenticationOptions? Tls => _tls.Value;

    /// <summary>The file in <c>--cacert</c> or <c>KVCTL_CACERT</c>; null if neither is set.</summary>
    public string? CaFile { get; }

    /// <summary>Whether there is a client certificate.</summary>
    public bool HasCertificate => Tls?.ClientCertificateContext is not null;

    /// <summary>The <c>Authorization</c> header; null without credentials.</summary>
    /// <inheritdoc cref="Protect" path="/exception"/>
    public AuthenticationHeaderValue? Authorization =>
        Protect(TokenFile is { } file ? new AuthenticationHeaderValue("Bearer", file.Read()) : _authorization.Value);

    /// <summary>The file in <c>--token-file</c>; null without one.</summary>
    public TokenFile? TokenFile => _tokenFile.Value;

    /// <summary>The id of the cluster that the user named; null for any.</summary>
    public string? ClusterId { get; }

    public IReadOnlyList<Uri> Endpoints { get; }

    /// <summary>
    /// Whether the user specified the endpoints. The default endpoints are only guesses, so it is normal for some of
    /// them to be unreachable.
    /// </summary>
    public bool HasExplicitEndpoints { get; }

    /// <summary>Whether the endpoints come from a saved context.</summary>
    public bool IsContext { get; }

    /// <summary>The client, whose writes carry the command's <c>--message</c>.</summary>
    public RaftStoreClient Client
    {
        get
        {
            _client ??= Connect(options =>
            {
                options.EndpointsAreGuesses = !HasExplicitEndpoints;
                options.ClusterId = ClusterId;
                options.Fence = ReadFence();
            });
            return _message is null ? _client : _client.WithMessage(_message);
        }
    }

    /// <summary>Whether the command has begun to talk to the cluster.</summary>
    public bool HasClient => _client is not null;

    /// <summary><c>NAME:PASSWORD</c>; null without <c>--user</c>.</summary>
    private string? Login =>
        Authorization is { Scheme: "Basic", Parameter: { } pair }
            ? Encoding.UTF8.GetString(Convert.FromBase64String(pair))
            : null;

    /// <summary>The bearer token; null if there is none, or if the client reads it from a file itself.</summary>
    private string? FixedToken => TokenFile?.RenewablePath is null && Login is null ? Authorization?.Parameter : null;

    /// <summary>
    /// Returns the members once the cluster has a leader; null if no election ends within <see cref="Timeout"/>.
    /// </summary>
    /// <exception cref="RaftStoreException">No node responds.</exception>
    public async Task<ClusterStatus?> WaitForLeaderAsync(CancellationToken cancellationToken)
    {
        var waited = Stopwatch.StartNew();
        while (waited.Elapsed < Timeout)
        {
            if (
                await Client.Maintenance.ClusterAsync(cancellationToken: cancellationToken) is
                { Leader.Length: > 0 } cluster
            )
            {
                return cluster;
            }

            await Task.Delay(TimeSpan.FromMilliseconds(200), cancellationToken);
        }

        return null;
    }

    /// <summary>
    /// Creates a client for a command line. The client uses only the given endpoints, and opens no exactly-once session
    /// in the cluster. Requests fail fast if no node is listening.
    /// </summary>
    /// <exception cref="UsageException">The credentials are malformed.</exception>
    public RaftStoreClient Connect(Action<RaftStoreClientOptions> configure)
    {
        string[]? login = Login?.Split(':', 2);
        RaftStoreClientOptions options = new()
        {
            Endpoints = [.. Endpoints],
            DiscoverMembers = false,
            ExactlyOnce = false,
            FollowsRestores = false,

            // A node that is still starting responds only over HTTP/1.1, and a short command gains nothing from HTTP/2.
            UseHttp2 = false,
            UnreachableRounds = 4,
            Timeout = Timeout,
            ConnectTimeout = ConnectTimeout,
            Tls = Endpoints.All(IsPlain) ? null : Tls,
            User = login?[0],
            Password = login?[1],
            Token = FixedToken,
            TokenFile = TokenFile?.RenewablePath,
        };
        configure(options);
        Protect(options.Token);
        try
        {
            return new RaftStoreClient(options);
        }
        catch (ArgumentException e)
        {
            throw new UsageException(e.Message);
        }
    }

    public void Dispose() => _client?.Dispose();

    /// <summary>Returns a secret that is about to be sent, or null for none.</summary>
    /// <exception cref="UsageException">There are TLS files, but an endpoint would get the secret in clear.</exception>
    public T Protect<T>(T secret) =>
        secret is not null && Tls is not null && Endpoints.FirstOrDefault(IsPlain) is { } plain
            ? throw new UsageException(
                $"{plain} would get your credentials in clear. Use https://, or no TLS files in the variables and the context"
            )
            : secret;

    /// <summary>A member's client address; null if it is unknown, or would lead from https down to http.</summary>
    public Uri? AddressOf(ClusterMember member) =>
        Uri.TryCreate(member.Client, UriKind.Absolute, out Uri? address)
        && address.Scheme is "http" or "https"
        && Uri.TryCreate(address.GetLeftPart(UriPartial.Authority), UriKind.Absolute, out Uri? origin)
        && (!IsPlain(origin) || Endpoints.All(IsPlain) || Endpoints.Contains(origin))
            ? origin
            : null;

    /// <summary>Refuses options that would have no effect, if they are on the command line.</summary>
    /// <param name="when">Ends the sentence "OPTION has no effect", such as "with --count".</param>
    /// <exception cref="UsageException">One of the options is given.</exception>
    public void Refuse(string when, params IEnumerable<Option> options)
    {
        if (options.FirstOrDefault(option => Parsed.GetResult(option) is { Implicit: false }) is { } given)
        {
            throw new UsageException($"{given.Name} has no effect {when}; leave it out");
        }
    }

    /// <summary>
    /// The bytes of a prefix from the command line. Warns about a trailing asterisk, which is a wildcard only in a
    /// role's permissions.
    /// </summary>
    /// <inheritdoc cref="KeyBytes" path="/exception"/>
    public byte[] PrefixBytes(string text)
    {
        if (text.EndsWith('*'))
        {
            Note(
                $"the * in the prefix '{text}' is an ordinary character, not a wildcard. Did you mean '{text.TrimEnd('*')}'?"
            );
        }

        return KeyBytes("prefix", text);
    }

    /// <summary>The bytes of a key or prefix from the command line.</summary>
    /// <exception cref="UsageException">The argument is not UTF-8, or longer than any key.</exception>
    public static byte[] KeyBytes(string what, string text)
    {
        byte[] bytes = Utf8Bytes(what, text);
        return bytes.Length switch
        {
            0 when what == "key" => throw new UsageException("the key is empty; it needs at least one byte"),
            > MaxKeyBytes => throw new UsageException($"the {what} has {bytes.Length} bytes, more than {MaxKeyBytes}"),
            _ => bytes,
        };
    }

    /// <summary>The bytes of an argument, exactly as the user typed it.</summary>
    /// <remarks>
    /// The runtime replaces invalid UTF-8 with U+FFFD. An argument that contains U+FFFD is refused, because its bytes
    /// may differ from what the user typed.
    /// </remarks>
    public static byte[] Utf8Bytes(string what, string text)
    {
        if (text.Contains('\uFFFD'))
        {
            throw new UsageException($"the {what} is not valid UTF-8");
        }

        return Encoding.UTF8.GetBytes(text);
    }

    /// <summary>
    /// Opens standard output or a pipe that is named in place of a file. If it is standard output, results go to
    /// standard error from now on.
    /// </summary>
    /// <inheritdoc cref="OutputPipe.OpenAsync"/>
    public async Task<OutputPipe?> OpenPipeAsync(string path, CancellationToken cancellationToken)
    {
        OutputPipe? pipe = await OutputPipe.OpenAsync(Io, path, cancellationToken);
        _isOutputTaken = pipe is { IsStandardOutput: true };
        return pipe;
    }

    /// <summary>
    /// Writes text or JSON to standard output, unless that carries a file. Escapes control characters in text.
    /// </summary>
    public void Print(string text)
    {
        string safe = IsJson ? text : TerminalEscaper.Terminal(text);
        if (_isOutputTaken)
        {
            Io.Error.Write(safe);
        }
        else
        {
            Io.Write(safe);
        }
    }

    /// <summary>Prints a paragraph, wrapped to the terminal's width.</summary>
    public void PrintWrapped(string text) => Print(TextFormat.Wrap(text, Io.WrapWidth) + "\n");

    /// <summary>
    /// Writes a result to standard output: as a line of JSON with <c>-o json</c>, and otherwise as
    /// <paramref name="text"/>.
    /// </summary>
    public void Print<T>(T result, JsonTypeInfo<T> type, string text) => Print(IsJson ? Json.Line(result, type) : text);

    /// <summary>
    /// Returns a callback for the length of each block that is read. It reports the progress, and stops the work if the
    /// user interrupts it.
    /// </summary>
    /// <param name="describe">Makes a note from the mebibytes so far.</param>
    public Action<int> ReadProgress(Func<long, string> describe, CancellationToken cancellationToken)
    {
        long readBytes = 0;
        ProgressTimer progress = new();
        return bytes =>
        {
            cancellationToken.ThrowIfCancellationRequested();
            readBytes += bytes;
            long mebibytes = readBytes >> 20;
            if (!IsJson && mebibytes > 0 && progress.TryPass())
            {
                Note(describe(mebibytes));
            }
        };
    }

    /// <summary>Writes one line to standard error, with control characters escaped.</summary>
    public void Note(string line) => Io.Note(line);

    public void Warn(IEnumerable<string> warnings)
    {
        foreach (string warning in warnings)
        {
            Note($"warning: {warning}");
        }
    }

    private static bool IsPlain(Uri address) => address.Scheme == "http";

    /// <summary>The fencing token in <see cref="FenceVariable"/>; null if that variable is not set.</summary>
    private Fence? ReadFence()
    {
        if (Io.Variable(FenceVariable) is not { } text)
        {
            return null;
        }

        return Fence.Parse(text) ?? throw new UsageException($"{FenceVariable} must be NAME=TOKEN, not '{text}'");
    }
}

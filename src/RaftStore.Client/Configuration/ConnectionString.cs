using System.Text.RegularExpressions;

namespace RaftStore.Client;

/// <summary>
/// Parses connection strings; see <see cref="RaftStoreClientOptions.ApplyConnectionString"/>. Error messages never
/// include text that may be a secret.
/// </summary>
internal static partial class ConnectionString
{
    private const int DefaultPort = 7400;

    private static readonly string[] Names =
    [
        "Endpoints",
        "User",
        "Password",
        "Token",
        "Tls",
        "CaFile",
        "CertificateFile",
        "KeyFile",
        "ClusterId",
        "DiscoverMembers",
        "ExactlyOnce",
        "UseHttp2",
        "Timeout",
        "AttemptTimeout",
        "ConnectTimeout",
        "Zone",
        "PasswordFile",
        "TokenFile",
    ];

    /// <summary>
    /// The options that take their text as it is, both in a connection string and in a host's configuration.
    /// </summary>
    public static readonly Dictionary<string, Action<RaftStoreClientOptions, string>> TextSetters = new()
    {
        ["User"] = (options, text) => options.User = text,
        ["Password"] = (options, text) => options.Password = text,
        ["Token"] = (options, text) => options.Token = text,
        ["PasswordFile"] = (options, text) => options.PasswordFile = text,
        ["TokenFile"] = (options, text) => options.TokenFile = text,
        ["CaFile"] = (options, text) => options.CaFile = text,
        ["CertificateFile"] = (options, text) => options.CertificateFile = text,
        ["KeyFile"] = (options, text) => options.KeyFile = text,
        ["ClusterId"] = (options, text) => options.ClusterId = text,
        ["Zone"] = (options, text) => options.Zone = text,
    };

    public static void Apply(string text, RaftStoreClientOptions options)
    {
        if (string.IsNullOrWhiteSpace(text))
        {
            throw Invalid("is empty. Use http://HOST:PORT,http://HOST:PORT");
        }

        Dictionary<string, string> parts = Split(text);
        foreach ((string name, string value) in parts)
        {
            TextSetters.GetValueOrDefault(name)?.Invoke(options, value);
        }

        options.DiscoverMembers = Flag("DiscoverMembers") ?? options.DiscoverMembers;
        options.ExactlyOnce = Flag("ExactlyOnce") ?? options.ExactlyOnce;
        options.UseHttp2 = Flag("UseHttp2") ?? options.UseHttp2;
        options.Timeout = Time("Timeout") ?? options.Timeout;
        options.AttemptTimeout = Time("AttemptTimeout") ?? options.AttemptTimeout;
        options.ConnectTimeout = Time("ConnectTimeout") ?? options.ConnectTimeout;
        bool? isTls = Flag("Tls");
        if (parts.TryGetValue("Endpoints", out string? endpoints))
        {
            bool hasHttps = endpoints.Contains("https://", StringComparison.OrdinalIgnoreCase);
            string scheme = (isTls ?? (options.UsesTls || hasHttps)) ? "https" : "http";
            options.Endpoints =
            [
                .. endpoints
                    .Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)
                    .Select(endpoint => ParseEndpoint(endpoint, scheme)),
            ];
        }

        if (isTls is { } wanted && options.Endpoints.Any(endpoint => (endpoint.Scheme == Uri.UriSchemeHttps) != wanted))
        {
            throw Invalid("has a value for Tls that contradicts the scheme of an endpoint");
        }

        bool? Flag(string name)
        {
            if (!parts.TryGetValue(name, out string? value))
            {
                return null;
            }

            if (!bool.TryParse(value, out bool flag))
            {
                throw Invalid($"has a bad value for {name}. Use true or false");
            }

            return flag;
        }

        TimeSpan? Time(string name)
        {
            if (!parts.TryGetValue(name, out string? value))
            {
                return null;
            }

            if (!ApiDuration.TryParse(value, out long ms))
            {
                throw Invalid($"has a bad value for {name}. Use a whole number with ms, s, m or h, such as 10s");
            }

            return TimeSpan.FromMilliseconds(ms);
        }
    }

    /// <summary>Quotes an endpoint for a message, unless it may contain credentials.</summary>
    public static string Show(string endpoint) =>
        endpoint.AsSpan().IndexOfAny('@', '=') < 0 ? $"'{endpoint}'" : "an address with '@' or '='";

    private static Dictionary<string, string> Split(string text)
    {
        Dictionary<string, string> parts = [];
        bool followsSecret = false;
        int number = 0;
        foreach (Match part in Part().Matches(text).Where(part => part.Value.Trim().TrimEnd(';').Length > 0))
        {
            number++;
            string given = part.Groups["name"].Value;
            if (number == 1 && !part.Groups["name"].Success)
            {
                given = "Endpoints";
            }

            string name = Array.Find(Names, known => known.Equals(given, StringComparison.OrdinalIgnoreCase))
                ?? throw UnknownName(given, number, followsSecret);
            string quote = part.Groups["quote"].Value;
            string value =
                quote.Length == 0
                    ? part.Groups["value"].Value.Trim()
                    : part.Groups["value"].Value.Replace(quote + quote, quote);
            if (quote.Length == 0 && value is ['"' or '\'', ..])
            {
                throw Invalid($"has an unclosed quote in {name}");
            }

            followsSecret = name is "Password" or "Token" && quote.Length == 0;
            if (!parts.TryAdd(name, value))
            {
                throw Invalid($"has {name} twice");
            }
        }

        return parts;
    }

    private static ArgumentException UnknownName(string given, int partNumber, bool followsSecret)
    {
        // An error message must not quote the text after an unquoted secret. If the secret contains a semicolon, the
        // text after the semicolon is still part of the secret.
        if (followsSecret)
        {
            return Invalid(
                $"has an unknown name in part {partNumber}. If a password contains a semicolon, put it in quotes"
            );
        }

        if (given.Length == 0)
        {
            return Invalid($"has no Name= in part {partNumber}");
        }

        return Invalid($"has the unknown name '{given}'. Use {string.Join(", ", Names)}");
    }

    private static Uri ParseEndpoint(string text, string scheme)
    {
        string url = text;
        if (!text.Contains("://"))
        {
            bool hasPort = text.LastIndexOf(':') > text.LastIndexOf(']');
            url = hasPort ? $"{scheme}://{text}" : $"{scheme}://{text}:{DefaultPort}";
        }

        return Uri.TryCreate(url, UriKind.Absolute, out Uri? endpoint) && RaftStoreClientOptions.IsEndpoint(endpoint)
            ? endpoint
            : throw Invalid(
                $"has {Show(text)} in Endpoints. Use http://HOST:PORT or https://HOST:PORT, and separate other options with semicolons"
            );
    }

    private static ArgumentException Invalid(string what) => new($"The RaftStore connection string {what}.");

    /// <summary>
    /// Matches one part up to its semicolon: an optional <c>name=</c>, then a plain or quoted value. A quoted value may
    /// contain semicolons and doubled quotes.
    /// </summary>
    [GeneratedRegex(
        """\G\s*(?:(?<name>[\w ]+?)\s*=\s*)?(?:(?<quote>["'])(?<value>(?:\k<quote>{2}|(?!\k<quote>).)*)\k<quote>\s*|(?<value>[^;]*))(?:;|\z)"""
    )]
    private static partial Regex Part();
}

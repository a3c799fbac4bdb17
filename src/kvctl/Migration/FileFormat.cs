using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Migration;

/// <summary>The values of <c>--format</c>, and what <c>import</c> and <c>export</c> must agree on.</summary>
internal static class FileFormat
{
    public const string Ndjson = "ndjson";
    public const string Json = "json";
    public const string Consul = "consul";
    public const string Yaml = "yaml";
    public const string Env = "env";
    public const string Dir = "dir";

    /// <param name="formats">The accepted formats.</param>
    public static Option<string> CreateOption(string description, params string[] formats) =>
        new TextOption("--format", "FORMAT", description).AcceptOnlyFromAmong(formats);

    /// <summary>The format of a file if <c>--format</c> is not given.</summary>
    public static string Of(string path) =>
        Path.GetExtension(path).ToUpperInvariant() switch
        {
            _ when Directory.Exists(path) => Dir,
            ".JSON" => Json,
            ".YAML" or ".YML" => Yaml,
            ".ENV" => Env,
            not ".NDJSON" when Path.GetFileName(path).StartsWith(".env.") => Env,
            _ => Ndjson,
        };

    /// <summary>True if a file has settings, whose names are relative and ignore case. Otherwise it has keys.</summary>
    public static bool HasSettings(string format) => format is not (Ndjson or Consul);

    /// <summary>
    /// The largest file, in bytes. A parser needs many times that much memory, so that the limits of a file of settings
    /// keep its reading below 256 MiB.
    /// </summary>
    public static long MaxBytesOf(string format) =>
        format switch
        {
            Ndjson => long.MaxValue,
            Consul => 256 << 20,
            Json => SettingList.MaxBytes,
            _ => 4 << 20,
        };

    /// <summary>
    /// Adds a slash to a prefix that does not end with a separator. Otherwise <c>config/web</c> would run into the
    /// first name of each key, and would also match <c>config/webhooks/</c>.
    /// </summary>
    public static byte[] AsFolder(Session session, byte[] prefix)
    {
        if (prefix is [] or [.., (byte)'/' or (byte)':'])
        {
            return prefix;
        }

        session.Note($"using the prefix '{TerminalEscaper.Line(prefix)}/'");
        return [.. prefix, (byte)'/'];
    }
}

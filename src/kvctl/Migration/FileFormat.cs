using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Migration;

/// <summary>The values of <c>--format</c>, and what <c>import</c> and <c>export</c> must agree on.</summary>
internal static class FileFormat
{
    public const string Ndjson = "ndjson";
    public const string Json = "json";
    public const string Consul = "consul";

    /// <param name="formats">The accepted formats. The first is the default.</param>
    public static Option<string> CreateOption(string description, params string[] formats) =>
        SharedOptions.Text("--format", string.Join('|', formats), formats[0], description).AcceptOnlyFromAmong(formats);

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

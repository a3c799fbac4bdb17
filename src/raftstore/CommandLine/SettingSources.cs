using System.Collections;
using System.Text.RegularExpressions;
using RaftStore.Cluster.Settings;
using RaftStore.Storage.Files;

namespace RaftStore.Daemon.CommandLine;

/// <summary>
/// Reads settings from <c>appsettings.json</c>, the environment and the command line, in increasing precedence. Unknown
/// names are refused.
/// </summary>
internal static partial class SettingSources
{
    /// <summary>The section of <c>appsettings.json</c> with the framework's log levels.</summary>
    public const string LoggingSection = "Logging";

    private const string EnvironmentPrefix = "RAFTSTORE_";

    /// <summary>The environment variable of a flag.</summary>
    public static string EnvironmentName(string flag) => EnvironmentPrefix + flag.Replace('-', '_').ToUpperInvariant();

    /// <summary>Reads and checks all settings.</summary>
    /// <param name="file">The path of <c>appsettings.json</c>; the file may be missing.</param>
    /// <param name="output">Where help and version are written.</param>
    /// <returns>Null if help or the version was asked for.</returns>
    /// <exception cref="SettingsException">A setting is unknown, malformed, or contradicts another.</exception>
    public static ServerSettings? Load(
        IReadOnlyList<string> arguments,
        IDictionary environment,
        string file,
        TextWriter output
    )
    {
        List<(string Name, string Text)> given = [];
        if (CommandLineParser.Parse(arguments, given, output))
        {
            return null;
        }

        FlagSet flags = new();
        AddFile(file, flags);
        AddEnvironment(environment, flags);
        given.ForEach(flag => flags.TrySet(flag.Name, flag.Text, "--" + flag.Name));
        return SettingsLoader.Load(flags);
    }

    /// <summary>Adds the settings in the file, if it exists.</summary>
    /// <exception cref="SettingsException">The file is not a JSON object, or has an unknown setting.</exception>
    private static void AddFile(string path, FlagSet flags)
    {
        string fileName = Path.GetFileName(path);
        IConfigurationRoot file;
        try
        {
            file = new ConfigurationBuilder().AddJsonFile(path, optional: true, reloadOnChange: false).Build();
        }
        catch (Exception exception)
            when (exception is InvalidDataException or FormatException or IOException or UnauthorizedAccessException)
        {
            throw new SettingsException(
                $"{path} cannot be read: {(exception.InnerException ?? exception).Message.ReplaceLineEndings(" ")}"
            );
        }

        foreach (IConfigurationSection section in file.GetChildren())
        {
            if (section.Key == LoggingSection)
            {
                continue;
            }

            if (!FlagSet.Names.Contains(section.Key))
            {
                throw new SettingsException(
                    $"'{section.Key}' in {fileName} is not a setting. raftstore --help lists them; leave out the dashes."
                );
            }

            string? text = section.Value ?? JoinList(section);
            if (text is null)
            {
                throw new SettingsException(
                    $"'{section.Key}' in {fileName} must be a string, a number, true, false, or a list of strings."
                );
            }

            flags.TrySet(section.Key, text, $"{section.Key} in {fileName}");
        }
    }

    /// <summary>Adds the settings in the environment.</summary>
    /// <exception cref="SettingsException">A variable with the RAFTSTORE_ prefix is not a known setting.</exception>
    private static void AddEnvironment(IDictionary environment, FlagSet flags)
    {
        foreach (DictionaryEntry entry in environment)
        {
            string variable = (string)entry.Key;
            if (
                !variable.StartsWith(EnvironmentPrefix)
                || variable == FileSystems.EnvironmentVariable
                || IsServiceLink(variable, (string?)entry.Value)
            )
            {
                continue;
            }

            string name = FlagSet.Names.FirstOrDefault(name => EnvironmentName(name) == variable)
                ?? throw new SettingsException(
                    $"The environment variable {variable} is not a setting. Unset it or correct its name; raftstore --help lists the settings."
                );
            flags.TrySet(name, (string?)entry.Value ?? "", variable);
        }
    }

    private static string? JoinList(IConfigurationSection section)
    {
        string?[] texts = [.. section.GetChildren().Select(child => child.Value)];
        return texts.Length == 0 || texts.Contains(null) ? null : string.Join(',', texts);
    }

    /// <summary>
    /// True for a variable that Kubernetes sets for a service, such as <c>RAFTSTORE_CLIENT_SERVICE_HOST</c> or
    /// <c>RAFTSTORE_CLIENT_PORT_7400_TCP</c>. A variable named <c>…_PORT</c> could also be a misspelt setting, so it is
    /// attributed to Kubernetes only if its value is a URL such as tcp://….
    /// </summary>
    private static bool IsServiceLink(string variable, string? value) =>
        ServiceLink().IsMatch(variable)
        || (variable.EndsWith("_PORT") && value?.Split("://") is ["tcp" or "udp" or "sctp", _]);

    [GeneratedRegex("_(SERVICE_HOST|SERVICE_PORT(_.+)?|PORT_[0-9]+_(TCP|UDP|SCTP)(_PROTO|_PORT|_ADDR)?)$")]
    private static partial Regex ServiceLink();
}

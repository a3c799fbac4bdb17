using System.Collections;
using System.Text.RegularExpressions;
using RaftStore.Cluster.Settings;
using RaftStore.Storage.Files;

namespace RaftStore.Daemon.CommandLine;

/// <summary>Reads settings from <c>appsettings.json</c> and the environment. Both refuse unknown names.</summary>
internal static partial class SettingSources
{
    /// <summary>The section of <c>appsettings.json</c> with the framework's log levels.</summary>
    public const string LoggingSection = "Logging";

    /// <summary>Reads and checks all settings.</summary>
    /// <param name="file">The path of <c>appsettings.json</c>; the file may be missing.</param>
    /// <param name="output">Where help and version are written.</param>
    /// <returns>Null if help or the version was asked for.</returns>
    /// <exception cref="SettingsException">A setting is unknown, malformed, or contradicts another.</exception>
    public static ServerSettings? Load(IReadOnlyList<string> arguments, IDictionary environment, string file, TextWriter output)
    {
        Dictionary<string, SettingValue> flags = new(StringComparer.Ordinal);
        if (new CommandLineParser().Parse(arguments, flags, output))
        {
            return null;
        }

        Dictionary<string, SettingValue> values = new(StringComparer.Ordinal);
        SettingSources.AddFile(file, values);
        SettingSources.AddEnvironment(environment, values);
        foreach ((string name, SettingValue value) in flags)
        {
            values[name] = value;
        }

        return SettingsLoader.Validate(new SettingsReader(values));
    }

    /// <summary>Adds the settings in the file, if it exists.</summary>
    /// <exception cref="SettingsException">The file is not a JSON object, or has an unknown setting.</exception>
    public static void AddFile(string path, IDictionary<string, SettingValue> values)
    {
        string fileName = Path.GetFileName(path);
        IConfigurationRoot file;
        try
        {
            file = new ConfigurationBuilder().AddJsonFile(path, optional: true, reloadOnChange: false).Build();
        }
        catch (Exception exception) when (exception is InvalidDataException or FormatException or IOException or UnauthorizedAccessException)
        {
            throw new SettingsException($"{path} cannot be read: {(exception.InnerException ?? exception).Message.ReplaceLineEndings(" ")}");
        }

        foreach (IConfigurationSection section in file.GetChildren())
        {
            if (section.Key == LoggingSection)
            {
                continue;
            }

            if (SettingDefinitions.Find(section.Key) is null)
            {
                throw new SettingsException(
                    $"'{section.Key}' in {fileName} is not a setting. raftstore --help lists them; leave out the dashes.");
            }

            string? text = section.Value ?? JoinList(section);
            if (text is null)
            {
                throw new SettingsException($"'{section.Key}' in {fileName} must be a string, a number, true, false, or a list of strings.");
            }

            values[section.Key] = new SettingValue(text, $"{section.Key} in {fileName}");
        }
    }

    /// <summary>Adds the settings in the environment.</summary>
    /// <exception cref="SettingsException">A variable with our prefix is not a known setting.</exception>
    public static void AddEnvironment(IDictionary environment, IDictionary<string, SettingValue> values)
    {
        foreach (DictionaryEntry entry in environment)
        {
            string variable = (string)entry.Key;
            if (!variable.StartsWith(SettingDefinitions.EnvironmentPrefix, StringComparison.Ordinal) || IsServiceLink(variable, (string?)entry.Value)
                || variable == FileSystems.EnvironmentVariable)
            {
                continue;
            }

            SettingDefinition definition = SettingDefinitions.All.FirstOrDefault(candidate => candidate.EnvironmentName == variable)
                ?? throw new SettingsException(
                    $"The environment variable {variable} is not a setting. Unset it or correct its name; raftstore --help lists the settings.");
            values[definition.Name] = new SettingValue((string?)entry.Value ?? "", variable);
        }
    }

    private static string? JoinList(IConfigurationSection section)
    {
        string?[] texts = [.. section.GetChildren().Select(child => child.Value)];
        return texts.Length == 0 || texts.Contains(null) ? null : string.Join(',', texts);
    }

    /// <summary>Kubernetes sets variables for every service. For one named <c>raftstore-client</c> these include
    /// <c>RAFTSTORE_CLIENT_SERVICE_HOST</c> and <c>RAFTSTORE_CLIENT_PORT_7400_TCP</c>. Only its value tells <c>…_PORT</c> from a misspelt setting.</summary>
    private static bool IsServiceLink(string variable, string? value) => ServiceLink().IsMatch(variable)
        || (variable.EndsWith("_PORT", StringComparison.Ordinal) && value?.Split("://") is ["tcp" or "udp" or "sctp", _]);

    [GeneratedRegex("_(SERVICE_HOST|SERVICE_PORT(_.+)?|PORT_[0-9]+_(TCP|UDP|SCTP)(_PROTO|_PORT|_ADDR)?)$")]
    private static partial Regex ServiceLink();
}

using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Options;

namespace RaftStore.Client.Hosting;

/// <summary>
/// Reads one client's configuration: <c>RaftStore:Client</c>, then <c>RaftStore:Client:NAME</c>, then
/// <c>ConnectionStrings:NAME</c>.
/// </summary>
/// <remarks>
/// This class avoids the configuration binder, which ignores misspelt names and prints invalid values, even if they are
/// secrets.
/// </remarks>
internal static class ClientConfigurationReader
{
    private const string Path = "RaftStore:Client";
    private const string ConnectionStringKey = "ConnectionString";

    private static readonly Dictionary<string, Action<RaftStoreClientOptions, string>> OptionSetters = new(
        ConnectionString.TextSetters,
        StringComparer.OrdinalIgnoreCase
    )
    {
        ["DiscoverMembers"] = (options, text) => options.DiscoverMembers = Flag(text),
        ["ExactlyOnce"] = (options, text) => options.ExactlyOnce = Flag(text),
        ["UseHttp2"] = (options, text) => options.UseHttp2 = Flag(text),
        ["Timeout"] = (options, text) => options.Timeout = Time(text),
        ["AttemptTimeout"] = (options, text) => options.AttemptTimeout = Time(text),
        ["ConnectTimeout"] = (options, text) => options.ConnectTimeout = Time(text),
        ["RetryDelay"] = (options, text) => options.RetryDelay = Time(text),
        ["MaxResponseBytes"] = (options, text) => options.MaxResponseBytes = Number(text),
    };

    private static readonly Dictionary<string, Action<RaftStoreClientSettings, string>> SettingSetters = new(
        StringComparer.OrdinalIgnoreCase
    )
    {
        ["KeyPrefix"] = (settings, text) => settings.KeyPrefix = text,
        ["DisableHealthChecks"] = (settings, text) => settings.DisableHealthChecks = Flag(text),
        ["HealthCheckTimeout"] = (settings, text) => settings.HealthCheckTimeout = Time(text),
        ["DisableTracing"] = (settings, text) => settings.DisableTracing = Flag(text),
        ["DisableMetrics"] = (settings, text) => settings.DisableMetrics = Flag(text),
    };

    private static readonly string[] Names = [ConnectionStringKey, .. OptionSetters.Keys, .. SettingSetters.Keys];

    public static void Read(IConfiguration configuration, string name, RaftStoreClientSettings settings) =>
        Read(configuration, name, SettingSetters, settings);

    public static void Read(IConfiguration configuration, string name, RaftStoreClientOptions options)
    {
        Read(configuration, name, OptionSetters, options);

        // Only one connection string applies: the first of these that is set.
        string[] paths =
        [
            $"ConnectionStrings:{name}",
            $"{Path}:{name}:{ConnectionStringKey}",
            $"{Path}:{ConnectionStringKey}",
        ];
        if (
            paths.Select(configuration.GetSection).FirstOrDefault(section => section.Value is not null) is
            { Value: { } text } found
        )
        {
            Check(name, found.Path, () => options.ApplyConnectionString(text));
        }
    }

    /// <summary>Checks the finished options.</summary>
    /// <param name="options">The options, after the application's callbacks.</param>
    /// <param name="name">The connection's name; null if the options do not come from configuration.</param>
    public static void Validate(RaftStoreClientOptions options, string? name)
    {
        if (name is not null && options.Endpoints is not { Count: > 0 })
        {
            throw Invalid(
                name,
                $"ConnectionStrings:{name} is missing, or has no endpoint. Set it to RaftStore's addresses, such as http://127.0.0.1:7400."
            );
        }

        Check(name ?? "", name is null ? "The RaftStore client" : $"The RaftStore client '{name}'", options.Validate);
    }

    private static void Read<T>(
        IConfiguration configuration,
        string name,
        Dictionary<string, Action<T, string>> setters,
        T target
    )
    {
        // Skip subsections, which configure individual clients. Do not skip arrays: an array of endpoints, for example,
        // is invalid and must cause an error.
        IEnumerable<IConfigurationSection> shared = configuration
            .GetSection(Path)
            .GetChildren()
            .Where(child => child.Value is not null || child.GetSection("0").Exists());
        foreach (IConfigurationSection entry in shared.Concat(configuration.GetSection($"{Path}:{name}").GetChildren()))
        {
            if (!Names.Contains(entry.Key, StringComparer.OrdinalIgnoreCase))
            {
                throw Invalid(name, $"{entry.Path} is not an option. Use {string.Join(", ", Names)}.");
            }

            if (entry.Value is { Length: > 0 } text && setters.TryGetValue(entry.Key, out Action<T, string>? set))
            {
                Check(name, entry.Path, () => set(target, text));
            }
        }
    }

    private static void Check(string name, string subject, Action action)
    {
        try
        {
            action();
        }
        catch (ArgumentException e)
        {
            throw Invalid(name, $"{subject}: {e.Message}");
        }
    }

    private static OptionsValidationException Invalid(string name, string message) =>
        new(name, typeof(RaftStoreClientOptions), [message]);

    private static bool Flag(string text) =>
        bool.TryParse(text, out bool flag) ? flag : throw new ArgumentException("Use true or false.");

    private static int Number(string text) =>
        int.TryParse(text, CultureInfo.InvariantCulture, out int number)
            ? number
            : throw new ArgumentException("Use a whole number.");

    /// <summary>A bare number is refused, because <see cref="TimeSpan"/> would read it as days.</summary>
    private static TimeSpan Time(string text)
    {
        if (ApiDuration.TryParse(text, out long ms))
        {
            return TimeSpan.FromMilliseconds(ms);
        }

        if (text.Contains(':') && TimeSpan.TryParse(text, CultureInfo.InvariantCulture, out TimeSpan time))
        {
            return time;
        }

        throw new ArgumentException("Use a time such as 500ms, 10s or 00:00:10.");
    }
}

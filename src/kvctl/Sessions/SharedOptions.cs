namespace RaftStore.Kvctl.Sessions;

/// <summary>The options that several commands have. Each command describes them in its own words.</summary>
internal static class SharedOptions
{
    public static NumberOption<long> Revision(string description) => new("--revision", description);

    public static NumberOption<long> Limit(string description) => new("--limit", description) { Min = 1 };

    /// <summary>The time to live of a key or a token.</summary>
    public static DurationOption Ttl(string helpName, string description) =>
        new("--ttl", description) { HelpName = helpName, MaxHours = Durations.MaxTtlHours };

    /// <summary>A text option that has a default.</summary>
    public static Option<string> Text(string name, string helpName, string defaultValue, string description) =>
        new(name) { Description = description, HelpName = helpName, DefaultValueFactory = _ => defaultValue };
}

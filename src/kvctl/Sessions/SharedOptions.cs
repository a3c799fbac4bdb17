namespace RaftStore.Kvctl.Sessions;

/// <summary>The options that several commands have. Each command describes them in its own words.</summary>
internal static class SharedOptions
{
    /// <param name="what">What the command does, such as "List the keys".</param>
    public static MomentOption At(string what) =>
        new("--at", $"{what} as of this revision, age (10m) or time (2026-03-01T12:00:00Z).", "--revision");

    /// <summary>The message of a command that changes keys. <see cref="Session.Client"/> sends it.</summary>
    public static TextOption Message() =>
        new(
            "--message",
            "TEXT",
            "Say why, such as a commit id; at most 256 bytes. The log shows it beside the author.",
            "-m"
        );

    public static NumberOption<long> Limit(string description) => new("--limit", description) { Min = 1 };

    /// <summary>The time to live of a key or a token.</summary>
    public static DurationOption Ttl(string helpName, string description) =>
        new("--ttl", description) { HelpName = helpName, MaxHours = Durations.MaxTtlHours };

    public static Option<string[]> Repeatable(string name, string helpName, string description) =>
        new(name) { Description = $"{description} May be given several times.", HelpName = helpName };

    /// <summary>A text option that has a default.</summary>
    public static TextOption Text(string name, string helpName, string defaultValue, string description) =>
        new(name, helpName, description) { DefaultValueFactory = _ => defaultValue };
}

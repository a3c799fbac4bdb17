using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Sessions;

/// <summary>An option whose value is a duration; see <see cref="Durations"/>.</summary>
internal sealed class DurationOption : Option<string?>
{
    public DurationOption(string name, string description, string? defaultValue = null)
        : base(name)
    {
        Description = description;
        HelpName = "DURATION";
        if (defaultValue is not null)
        {
            DefaultValueFactory = _ => defaultValue;
        }
    }

    /// <summary>The longest allowed duration.</summary>
    public int MaxHours { get; init; } = Durations.DefaultMaxHours;

    /// <summary>Whether <c>0</c> and <c>0s</c> are allowed.</summary>
    public bool AllowsZero { get; init; }

    /// <summary>The duration; null if the option is absent and has no default.</summary>
    /// <exception cref="UsageException">The value is not a valid duration.</exception>
    public TimeSpan? GetValue(Session session) =>
        session.Parsed.GetValue(this) switch
        {
            null => null,
            "0" or "0s" when AllowsZero => TimeSpan.Zero,
            var text => Durations.Parse(Name, text, MaxHours),
        };

    /// <summary>The duration of an option that has a default.</summary>
    /// <inheritdoc cref="GetValue" path="/exception"/>
    public TimeSpan GetRequiredValue(Session session) => GetValue(session)!.Value;
}

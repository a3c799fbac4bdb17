using System.Numerics;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Sessions;

/// <summary>An option whose value is a whole number in a range.</summary>
internal sealed class NumberOption<T> : Option<T?>
    where T : struct, IBinaryInteger<T>
{
    public NumberOption(string name, string description, T? defaultValue = null)
        : base(name)
    {
        Description = description;
        HelpName = "N";
        if (defaultValue is not null)
        {
            DefaultValueFactory = _ => defaultValue;
        }
    }

    /// <summary>The smallest allowed value; 0 by default.</summary>
    public T Min { get; init; }

    /// <summary>The largest allowed value; null for no limit.</summary>
    public T? Max { get; init; }

    /// <summary>The number; null if the option is absent and has no default.</summary>
    /// <exception cref="UsageException">The number is out of range.</exception>
    public T? GetValue(Session session) =>
        session.Parsed.GetValue(this) is { } value ? Numbers.InRange(Name, value, Min, Max) : null;

    /// <summary>The number of an option that has a default.</summary>
    /// <inheritdoc cref="GetValue" path="/exception"/>
    public T GetRequiredValue(Session session) => GetValue(session)!.Value;
}

/// <summary>Checks the numbers of a command line.</summary>
internal static class Numbers
{
    /// <summary>Returns the value if it is in range.</summary>
    /// <param name="name">The name of the option or argument, for error messages.</param>
    /// <param name="max">Null for no limit.</param>
    /// <exception cref="UsageException">The value is out of range.</exception>
    public static T InRange<T>(string name, T value, T min, T? max = null)
        where T : struct, IBinaryInteger<T> =>
        value >= min && value <= (max ?? value)
            ? value
            : throw new UsageException(
                max is null
                    ? $"{name} must be at least {min}, not {value}"
                    : $"{name} {value} is not between {min} and {max}"
            );
}

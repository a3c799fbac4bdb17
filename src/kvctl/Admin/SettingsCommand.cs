using RaftStore.Client;
using RaftStore.Cluster.Settings;
using RaftStore.Contracts;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Admin;

/// <summary><c>kvctl settings</c>: shows the cluster's settings; <c>settings set</c> changes some of them.</summary>
internal static class SettingsCommand
{
    public static Command Create()
    {
        var command = new Command(
            "settings",
            "Shows or changes the cluster's settings. They are the same on every node. docs/reference/settings.md says what "
                + "each means."
        );
        command.SetAction(isWrite: false, async (session, cancellationToken) =>
        {
            Print(session, await session.Client.Maintenance.SettingsAsync(session.Consistency, cancellationToken));
            return ExitCode.Ok;
        });

        var changes = new Argument<string[]>("NAME=VALUE")
        {
            Description =
                "A setting of docs/reference/settings.md and its new value: bytes as 1073741824 or 1GiB, times as 500ms, 10s, 5m or 1h.",
            Arity = ArgumentArity.OneOrMore,
        };
        var yes = new YesOption();
        var set = new Command(
            "set",
            "Changes one or more settings atomically, then shows them all. On a terminal, it asks before it shortens the history."
        )
        {
            changes,
            yes,
        };
        set.SetAction(isWrite: true, async (session, cancellationToken) =>
        {
            Dictionary<string, string> wanted = Parse(session.Parsed.GetValue(changes) ?? []);
            if (
                await ShortensHistoryAsync(session, wanted, cancellationToken)
                && !await yes.ConfirmHistoryLossAsync(session, "any history beyond the new limit", cancellationToken)
            )
            {
                // The user did not confirm.
                return ExitCode.NotFound;
            }

            Print(session, await session.Client.Maintenance.ChangeSettingsAsync(wanted, cancellationToken));
            return ExitCode.Ok;
        });
        command.Subcommands.Add(set);
        return command;
    }

    /// <summary>True if a change lowers a history setting or the quota, either of which limits the history.</summary>
    private static async Task<bool> ShortensHistoryAsync(
        Session session,
        Dictionary<string, string> changes,
        CancellationToken cancellationToken
    )
    {
        // A quota of 0 is the largest that the memory allows.
        Dictionary<string, string> limits = changes
            .Where(change => change.Key.StartsWith("history") || change is { Key: "quotaBytes", Value: not "0" })
            .ToDictionary();
        if (limits.Count == 0)
        {
            return false;
        }

        ClusterSettings current = await session.Client.Maintenance.SettingsAsync(
            session.Consistency,
            cancellationToken
        );
        return current.All.Any(setting =>
            limits.TryGetValue(setting.Key, out string? value) && LimitOf(value) < LimitOf(setting.Value)
        );

        // A value that is neither a number nor a duration counts as no limit.
        static long LimitOf(string value) =>
            Digits.TryParse(value, out long limit) || ApiDuration.TryParse(value, out limit) ? limit : long.MaxValue;
    }

    /// <summary>Splits <c>NAME=VALUE</c>. Only the server knows which names and values are valid.</summary>
    /// <exception cref="UsageException">An argument is malformed, or a name is given twice.</exception>
    private static Dictionary<string, string> Parse(string[] arguments)
    {
        Dictionary<string, string> changes = [];
        foreach (string argument in arguments)
        {
            if (argument.Split('=', 2) is not [{ Length: > 0 } name, { Length: > 0 } value])
            {
                throw new UsageException($"'{argument}' is not NAME=VALUE, such as quotaBytes=4GiB");
            }

            if (!changes.TryAdd(name, ToBytes(value)))
            {
                throw new UsageException($"'{name}' is given twice");
            }
        }

        return changes;
    }

    /// <summary>
    /// Converts a size such as 10MiB to a number of bytes. Text that is not a size is returned unchanged.
    /// </summary>
    /// <exception cref="UsageException">The unit is ambiguous, such as MB.</exception>
    public static string ToBytes(string value)
    {
        string unit = value[value.TakeWhile(char.IsAsciiDigit).Count()..];
        if (
            unit.Length < value.Length
            && unit is "K" or "M" or "G" or "T" or "KB" or "MB" or "GB" or "TB" or "kB" or "kb" or "mb" or "gb" or "tb"
        )
        {
            throw new UsageException(
                $"'{value}': write {value[..^unit.Length]}{char.ToUpperInvariant(unit[0])}iB; sizes are in KiB, MiB, GiB, TiB or plain bytes"
            );
        }

        return unit.EndsWith("iB") && ByteSizes.TryParseSize(value, out long bytes) ? bytes.ToString() : value;
    }

    private static void Print(Session session, ClusterSettings settings)
    {
        if (session.IsJson)
        {
            session.Print(Json.Write(json => Write(json, settings)) + "\n");
        }
        else
        {
            TablePrinter.Print(
                session.Io,
                ["setting", "value"],
                settings.All.Select(setting => new[] { setting.Key, setting.Value })
            );
        }
    }

    private static void Write(Utf8JsonWriter json, ClusterSettings settings)
    {
        foreach ((string name, string value) in settings.All)
        {
            if (Digits.TryParse(value, out long number))
            {
                json.WriteNumber(name, number);
            }
            else
            {
                json.WriteString(name, value);
            }
        }
    }
}

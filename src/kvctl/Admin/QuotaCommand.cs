using System.Buffers.Text;
using RaftStore.Contracts;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Admin;

/// <summary><c>kvctl quota</c>: sets, lists and deletes the quotas of prefixes.</summary>
internal static class QuotaCommand
{
    public static Command Create() =>
        new("quota", "Limits how much a prefix may store. docs/reference/limits.md says what counts.")
        {
            CreateSet(),
            CreateList(),
            CreateDelete(),
        };

    /// <summary>
    /// The higher of the byte usage and the key usage, in percent of the limit, rounded down. A quota with a limit of 0
    /// is always reported as 100 % used.
    /// </summary>
    private static long PercentOf(PrefixQuotaInfo quota) =>
        Math.Max(Percent(quota.UsedBytes, quota.MaxBytes), Percent(quota.UsedKeys, quota.MaxKeys));

    private static long Percent(long used, long? limit) =>
        limit switch
        {
            null => 0,
            <= 0 => 100,
            _ => (long)Math.Min(100.0 * used / limit.Value, int.MaxValue),
        };

    /// <summary>Formats the prefix as an argument for <c>quota set</c>.</summary>
    private static string NameOf(PrefixQuotaInfo quota) =>
        quota.Prefix switch
        {
            null => $"--base64 {quota.Prefix64}",
            "" => "''",
            _ => quota.Prefix,
        };

    private static Command CreateSet()
    {
        PrefixArgument prefix = new();
        OptionalArgument size = new(
            "SIZE",
            "The limit on the prefix's current keys and values, such as 10MiB or 1048576."
        );
        Option<long?> keys = new("--keys") { Description = "The limit on the number of keys.", HelpName = "N" };
        Command set = new("set", "Sets the quota of a prefix, and replaces both of its limits. It deletes no key.")
        {
            prefix.Text,
            size,
            keys,
            prefix.IsBase64,
        };
        set.SetAction(isWrite: true, async (session, cancellationToken) =>
        {
            long? maxBytes = ParseSize(size.GetValue(session));
            long? maxKeys = session.Parsed.GetValue(keys);
            if (maxKeys < 0)
            {
                throw new UsageException("--keys must not be negative");
            }

            if (maxBytes is null && maxKeys is null)
            {
                throw new UsageException("give a SIZE such as 10MiB, --keys, or both");
            }

            PrefixQuotaInfo quota = await session.Client.Maintenance.SetQuotaAsync(
                prefix.Read(session),
                maxBytes,
                maxKeys,
                cancellationToken
            );
            Print(session, Json.Line(quota, ApiJson.Default.PrefixQuotaInfo), [quota]);
            if (quota.UsedBytes > quota.MaxBytes || quota.UsedKeys > quota.MaxKeys)
            {
                session.Note("the prefix is above its quota: it can shrink, but not grow");
            }

            return ExitCode.Ok;
        });
        return set;
    }

    private static Command CreateList()
    {
        Command list = new("list", "Lists the quotas with their usage. A tenant sees those of its own prefixes.");
        list.SetAction(isWrite: false, async (session, cancellationToken) =>
        {
            PrefixQuotaList all = await session.Client.Maintenance.QuotasAsync(session.Consistency, cancellationToken);
            Print(session, Json.Line(all, ApiJson.Default.PrefixQuotaList), all.Quotas);
            return ExitCode.Ok;
        });
        return list;
    }

    private static Command CreateDelete()
    {
        PrefixArgument prefix = new();
        Command delete = new("delete", "Deletes the quota of a prefix. Its keys stay.")
        {
            prefix.Text,
            prefix.IsBase64,
        };
        delete.SetAction(isWrite: true, async (session, cancellationToken) =>
        {
            PrefixQuotaInfo quota = await session.Client.Maintenance.DeleteQuotaAsync(
                prefix.Read(session),
                cancellationToken
            );
            session.Print(
                quota,
                ApiJson.Default.PrefixQuotaInfo,
                $"deleted the quota of {TerminalEscaper.Line(NameOf(quota))}\n"
            );
            return ExitCode.Ok;
        });
        return delete;
    }

    /// <summary>Reads a size such as 10MiB; null for none.</summary>
    public static long? ParseSize(string? text)
    {
        if (text is null)
        {
            return null;
        }

        if (!Digits.TryParse(SettingsCommand.ToBytes(text), out long bytes))
        {
            throw new UsageException(
                $"'{text}' is not a size; write a whole number of KiB, MiB, GiB, TiB or plain bytes, such as 10MiB"
            );
        }

        return bytes;
    }

    private static void Print(Session session, string json, IEnumerable<PrefixQuotaInfo> quotas)
    {
        if (session.IsJson)
        {
            session.Print(json);
            return;
        }

        TablePrinter.Print(
            session.Io,
            ["prefix", "size", "size limit", "keys", "key limit", "full"],
            quotas.Select(quota =>
                new[]
                {
                    NameOf(quota),
                    Size(quota.UsedBytes),
                    Size(quota.MaxBytes),
                    $"{quota.UsedKeys}",
                    $"{quota.MaxKeys?.ToString() ?? "-"}",
                    $"{PercentOf(quota)} %",
                }
            )
        );
    }

    private static string Size(long? bytes) => bytes is { } known ? TextFormat.Size(known) : "-";

    private sealed class PrefixArgument
    {
        public TextArgument Text { get; } =
            new("PREFIX", "The start of the keys, such as tenants/a/. The empty prefix covers all keys.");

        public FlagOption IsBase64 { get; } = new("--base64", "PREFIX is in base64url, for a prefix that is not text.");

        public byte[] Read(Session session)
        {
            string text = Text.GetValue(session);
            if (!IsBase64.GetValue(session))
            {
                return session.PrefixBytes(text);
            }

            if (!Base64Url.IsValid(text))
            {
                throw new UsageException($"'{text}' is not base64url");
            }

            return Base64Url.DecodeFromChars(text);
        }
    }
}

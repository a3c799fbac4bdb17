using RaftStore.Client;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Leases;

/// <summary><c>kvctl lease</c>: grants, renews, revokes and shows leases.</summary>
internal static class LeaseCommand
{
    private const int RenewalsPerTtl = 3;
    private const string HexHint = "Put 0x before an id from etcdctl or from a lock's key";

    public static Command Create() =>
        new(
            "lease",
            "Manages leases, whose keys are deleted when they expire. Attach a key with put --lease, or give it its own lease with put --ttl."
        )
        {
            CreateGrant(),
            CreateKeepAlive(),
            CreateRevoke(),
            CreateList(),
            CreateGet(),
        };

    /// <summary>Parses the id of a lease: decimal, or hexadecimal after <c>0x</c>.</summary>
    /// <exception cref="UsageException">It is no such number, or is 0.</exception>
    public static long ParseId(string text)
    {
        // etcdctl pads its hexadecimal ids with zeros. Read as decimal, one of those would name another lease.
        bool isNumber = text.StartsWith("0x", StringComparison.Ordinal)
            ? long.TryParse(text[2..], NumberStyles.HexNumber, provider: null, out long id)
            : long.TryParse(text, out id) && text[0] != '0';
        if (!isNumber || id == 0)
        {
            throw new UsageException($"'{text}' is not the id of a lease. {HexHint}");
        }

        return id;
    }

    private static TextArgument IdArgument() => new("ID", "The lease's id; see lease list.");

    private static Command CreateGrant()
    {
        var ttl = new TextArgument("TTL", "The time to live after each renewal, such as 30s; at least 1s.");
        var id = new TextOption("--id", "ID", "The lease's id. Default: the cluster chooses one.");
        var command = new Command("grant", "Creates a lease, and prints its id.") { ttl, id };
        command.SetAction(isWrite: true, async (session, cancellationToken) =>
        {
            TimeSpan lifetime = Durations.Parse("TTL", ttl.GetValue(session), Durations.MaxTtlHours);
            long? wanted = id.GetValue(session) is { } given ? ParseId(given) : null;
            LeaseStatus lease = await session.Client.Leases.GrantAsync(lifetime, wanted, cancellationToken);
            session.Print(session.IsJson ? ToJson(lease) : $"{lease.Id}\n");
            return ExitCode.Ok;
        });
        return command;
    }

    private static Command CreateKeepAlive()
    {
        TextArgument id = IdArgument();
        var once = new FlagOption("--once", "Renew it once.");
        var command = new Command("keepalive", "Renews a lease until you press Ctrl-C, three times per time to live.")
        {
            id,
            once,
        };
        command.SetAction(isWrite: false, async (session, cancellationToken) =>
        {
            long lease = ParseId(id.GetValue(session));
            bool isFirst = true;
            while (true)
            {
                if (
                    await RenewAsync(session, lease, retriesDuringOutage: !isFirst, cancellationToken)
                    is not { } renewed
                )
                {
                    return NotFound(session, lease);
                }

                isFirst = false;
                session.Print(
                    session.IsJson ? ToJson(renewed) : $"lease {lease} renewed, lives for {Seconds(renewed.Ttl)}\n"
                );
                if (once.GetValue(session))
                {
                    return ExitCode.Ok;
                }

                int delayMs = int.CreateSaturating(renewed.Ttl.TotalMilliseconds / RenewalsPerTtl);
                await Task.Delay(delayMs, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                if (cancellationToken.IsCancellationRequested)
                {
                    return ExitCode.Ok;
                }
            }
        });
        return command;
    }

    /// <param name="retriesDuringOutage">
    /// Whether to keep retrying while the cluster is unavailable. The lease may well survive the outage.
    /// </param>
    /// <returns>Null if the lease has ended.</returns>
    private static async Task<LeaseStatus?> RenewAsync(
        Session session,
        long lease,
        bool retriesDuringOutage,
        CancellationToken cancellationToken
    )
    {
        bool isNoted = false;
        while (true)
        {
            try
            {
                return await session.Client.Leases.KeepAliveAsync(lease, cancellationToken);
            }
            catch (RaftStoreException e) when (e.IsTransient && retriesDuringOutage)
            {
                // The client has paused between its attempts, so this is no busy loop.
                if (!isNoted)
                {
                    session.Note($"lease {lease} could not be renewed; trying again. {e.Message}");
                    isNoted = true;
                }
            }
        }
    }

    private static Command CreateRevoke()
    {
        TextArgument id = IdArgument();
        var command = new Command("revoke", "Revokes a lease and deletes its keys.") { id };
        command.Add(SharedOptions.Message());
        command.SetAction(isWrite: true, async (session, cancellationToken) =>
        {
            long lease = ParseId(id.GetValue(session));
            if (await session.Client.Leases.RevokeAsync(lease, cancellationToken) is not { } deleted)
            {
                return NotFound(session, lease);
            }

            session.Print(
                new(deleted),
                LeaseJson.Default.RevokeOutput,
                $"lease {lease} ended, {TextFormat.Count(deleted, "key")} deleted\n"
            );
            return ExitCode.Ok;
        });
        return command;
    }

    private static Command CreateList()
    {
        var command = new Command("list", "Lists all leases.");
        command.SetAction(isWrite: false, async (session, cancellationToken) =>
        {
            IReadOnlyList<LeaseStatus> leases = await session.Client.Leases.ListAsync(cancellationToken);
            if (session.IsJson)
            {
                session.Print(string.Concat(leases.Select(ToJson)));
            }
            else if (leases.Count == 0)
            {
                session.Note("there are no leases");
            }
            else
            {
                TablePrinter.Print(
                    session.Io,
                    ["id", "ttl", "remaining"],
                    leases.Select(lease => new[] { $"{lease.Id}", Seconds(lease.Ttl), Seconds(lease.Remaining!.Value) })
                );
            }

            return ExitCode.Ok;
        });
        return command;
    }

    private static Command CreateGet()
    {
        TextArgument id = IdArgument();
        var command = new Command("get", "Shows a lease, with its keys and locks.") { id };
        command.SetAction(isWrite: false, async (session, cancellationToken) =>
        {
            long asked = ParseId(id.GetValue(session));
            if (await session.Client.Leases.GetAsync(asked, withKeys: true, cancellationToken) is not { } lease)
            {
                return NotFound(session, asked);
            }

            session.Print(
                session.IsJson
                    ? ToJson(lease)
                    : $"ttl {Seconds(lease.Ttl)}, remaining {Seconds(lease.Remaining!.Value)}\n"
                        + string.Concat(lease.Keys!.Select(key => DescribeKey(key, lease.Id)))
            );
            return ExitCode.Ok;
        });
        return command;
    }

    /// <summary>A key that ends in the id of its lease is a place in a lock's queue.</summary>
    private static string DescribeKey(ByteSequence key, long lease)
    {
        string text = TerminalEscaper.Line(key.Span);
        string suffix = $"/{lease:x}";
        return text.EndsWith(suffix, StringComparison.Ordinal)
            ? $"{text}\t(lock {text[..^suffix.Length]})\n"
            : $"{text}\n";
    }

    private static int NotFound(Session session, long id)
    {
        session.Note($"there is no lease {id}; it may have ended. {HexHint}");
        return ExitCode.NotFound;
    }

    private static string Seconds(TimeSpan duration) =>
        duration.TotalSeconds < 10 && duration.Milliseconds > 0
            ? $"{duration.TotalSeconds:0.0}s"
            : $"{Math.Floor(duration.TotalSeconds):0}s";

    private static string ToJson(LeaseStatus lease) =>
        Json.Line(
            new(
                $"{lease.Id}",
                (long)lease.Ttl.TotalMilliseconds,
                (long?)lease.Remaining?.TotalMilliseconds,
                lease.Keys?.Select(key => (ReadOnlyMemory<byte>)key)
            ),
            LeaseJson.Default.LeaseOutput
        );
}

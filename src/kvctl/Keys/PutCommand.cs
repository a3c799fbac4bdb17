using RaftStore.Client;
using RaftStore.Kvctl.Leases;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Keys;

/// <summary><c>kvctl put KEY VALUE</c>: writes a key.</summary>
internal static class PutCommand
{
    public static Command Create()
    {
        var key = new TextArgument("KEY", "The key.");
        var value = new OptionalArgument("VALUE", "The value. - reads it from standard input, byte for byte.");
        var file = new TextOption(
            "--file",
            "FILE",
            "Read the value from this file, byte for byte. - is standard input.",
            "-f"
        );
        var ifRevision = new Option<long?>("--if-revision")
        {
            Description = "Only if this revision was the last to change the key; 0: only if the key does not exist.",
            HelpName = "N",
        };
        var ifAbsent = new FlagOption("--if-absent", "Only if the key does not exist.");
        var prev = new FlagOption("--prev", "Print the value that was replaced.");
        DurationOption ttl = SharedOptions.Ttl(
            "TIME",
            "Delete the key after this time, such as 30s, unless it is written again."
        );
        var lease = new TextOption("--lease", "ID", "Delete the key when this lease ends; see lease grant.");
        var once = new TextOption(
            "--idempotency-key",
            "KEY",
            "Apply the write at most once, even if the command is repeated with this idempotency key within 10 minutes."
        );
        var command = new Command("put", "Writes a key. Exit code 0 means that a majority has the value on disk.")
        {
            key,
            value,
            file,
            ifRevision,
            ifAbsent,
            prev,
            ttl,
            lease,
            once,
        };
        command.Aliases.Add("set");
        command.Add(SharedOptions.Message());
        command.SetAction(isWrite: true, async (session, cancellationToken) =>
        {
            WriteCondition condition = Condition(session.Parsed.GetValue(ifRevision), ifAbsent.GetValue(session));
            byte[] keyBytes = Session.KeyBytes("key", key.GetValue(session));
            string? text = value.GetValue(session);
            byte[] bytes = (text, file.GetValue(session)) switch
            {
                (null, { } path) => await InputFile.ReadAsync(
                    "the value",
                    "--file",
                    path,
                    session.Io.Input,
                    cancellationToken
                ),
                ("-", null) => await InputFile.ReadAsync("the value", session.Io.Input, cancellationToken),
                ({ } given, null) => Session.Utf8Bytes("value", given),
                (null, null) => throw new UsageException(
                    "VALUE is missing: - reads it from standard input, --file FILE from a file"
                ),
                _ => throw new UsageException("give either a VALUE or --file, not both"),
            };

            // In curl and in Consul, @FILE means the content of the file.
            if (text is ['@', .. var name] && File.Exists(name))
            {
                session.Note($"put: the value is the text '{text}'; to store the file's content, use --file {name}");
            }

            var putOptions = new PutOptions
            {
                Condition = condition,
                WithPrevious = prev.GetValue(session),
                Ttl = ttl.GetValue(session),
                IdempotencyKey = once.GetValue(session),
                Lease = lease.GetValue(session) is { } id ? LeaseCommand.ParseId(id) : null,
            };
            if (putOptions is { Ttl: not null, Lease: not null })
            {
                throw new UsageException("give either --ttl or --lease, not both: a lease has its own time to live");
            }

            if (putOptions.IdempotencyKey is { } chosen && !Kv.Commands.Idempotency.IsKey(chosen))
            {
                throw new UsageException("--idempotency-key must have 1 to 64 visible ASCII characters and no space");
            }

            PutResult result = await session.Client.PutAsync(keyBytes, bytes, putOptions, cancellationToken);

            // An empty value that was typed is meant. An empty file or pipe is probably an accident.
            if (result.Applied && bytes.Length == 0 && text != "")
            {
                session.Note(
                    $"warning: the input was empty, so the value is now empty; to undo this: kvctl undo {result.Revision}"
                );
            }

            if (result.Version > 1 && putOptions is { Ttl: null, Lease: null })
            {
                await TtlWarning.NoteAsync(session, keyBytes, result.Revision, cancellationToken);
            }

            return Report(session, putOptions, result);
        });
        return command;
    }

    private static WriteCondition Condition(long? ifRevision, bool ifAbsent) =>
        (ifRevision, ifAbsent) switch
        {
            (not null, true) => throw new UsageException("give either --if-revision or --if-absent, not both"),
            (< 0, _) => throw new UsageException($"--if-revision {ifRevision} is negative"),
            ({ } revision, _) => WriteCondition.IfRevision(revision),
            (null, true) => WriteCondition.IfAbsent,
            (null, false) => WriteCondition.None,
        };

    private static string ToJson(PutOptions options, PutResult result) =>
        result switch
        {
            { Applied: false } => Json.Line(
                new(Applied: false, result.Revision, Version: null, result.CurrentModRevision),
                KeysJson.Default.PutOutput
            ),
            _ when options.WithPrevious => Json.Line(
                new(
                    Applied: true,
                    result.Revision,
                    result.Version,
                    result.Previous is { } previous ? ItemOutput.Of(previous) : null
                ),
                KeysJson.Default.PutWithPrevOutput
            ),
            _ => Json.Line(
                new(Applied: true, result.Revision, result.Version, CurrentModRevision: null),
                KeysJson.Default.PutOutput
            ),
        };

    /// <summary>Prints the result of a put, and returns the exit code.</summary>
    public static int Report(Session session, PutOptions options, PutResult result)
    {
        if (session.IsJson)
        {
            session.Print(ToJson(options, result));
        }
        else if (result.Applied)
        {
            session.Print($"revision {result.Revision}, version {result.Version}\n");
            if (options.WithPrevious)
            {
                session.Print(
                    result.Previous is { } previous
                        ? $"previous {TerminalEscaper.Line(previous.Value.Span)}\n"
                        : "previous (none)\n"
                );
            }
        }

        if (result.Applied)
        {
            return ExitCode.Ok;
        }

        session.Note(
            "not applied: the condition does not hold"
                + result.CurrentModRevision switch
                {
                    null => "",
                    0 => " (the key does not exist)",
                    { } revision => $" (the key is at revision {revision})",
                }
        );
        return ExitCode.ConditionFailed;
    }
}

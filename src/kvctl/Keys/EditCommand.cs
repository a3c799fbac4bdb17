using System.ComponentModel;
using System.Diagnostics;
using RaftStore.Client;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Keys;

/// <summary><c>kvctl edit KEY</c>: changes a value in an editor, and saves it with compare-and-swap.</summary>
internal sealed class EditCommand
{
    /// <summary>Standard JSON, and that of .NET's configuration files.</summary>
    private static readonly JsonDocumentOptions[] JsonDialects =
    [
        default,
        new() { AllowTrailingCommas = true, CommentHandling = JsonCommentHandling.Skip },
    ];

    private readonly TextArgument _key = new("KEY", "The key. It is created if it does not exist.");
    private readonly YesOption _yes = new();
    private volatile bool _isEditorOpen;

    public static Command Create()
    {
        EditCommand edit = new();
        var command = new Command(
            "edit",
            "Opens a value in $EDITOR, and saves it. The key keeps its lease. Asks before it empties a value or makes valid "
                + "JSON invalid. Exits with 3 if the key changed meanwhile. If your text is not saved, it stays in a file."
        )
        {
            edit._key,
            edit._yes,
        };
        command.Add(SharedOptions.Message());
        command.SetAction(isWrite: true, edit.RunAsync);
        return command;
    }

    /// <summary>Handles the signals itself, because a Ctrl-C in the editor is meant for the editor.</summary>
    private async Task<int> RunAsync(Session session, CancellationToken cancellationToken)
    {
        // Not disposed, because a signal's handler may still run after its registration has ended.
        var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        using var interrupted = PosixSignalRegistration.Create(PosixSignal.SIGINT, Handle);
        using var terminated = PosixSignalRegistration.Create(PosixSignal.SIGTERM, Handle);
        try
        {
            return await EditAsync(session, stop.Token);
        }
        catch (OperationCanceledException e)
        {
            session.Note(
                e.MayHaveBeenApplied()
                    ? "interrupted; the value may have been saved"
                    : "interrupted; nothing was changed"
            );
            return e.MayHaveBeenApplied() ? ExitCode.Unknown : ExitCode.Unavailable;
        }

        void Handle(PosixSignalContext sent)
        {
            sent.Cancel = true;
            if (sent.Signal == PosixSignal.SIGTERM || !_isEditorOpen)
            {
                stop.Cancel();
            }
        }
    }

    private async Task<int> EditAsync(Session session, CancellationToken cancellationToken)
    {
        string name = _key.GetValue(session);
        byte[] key = Session.KeyBytes("key", name);
        StoreEntry? stored = await session.Client.GetAsync(key, cancellationToken: cancellationToken);

        // A missing key that ends in a slash and has keys below it was meant as a prefix. Give a hint instead of
        // creating it.
        if (
            stored is null
            && name.EndsWith('/')
            && await PrefixHint.TryNoteAsync(session, name, "list PREFIX", cancellationToken)
        )
        {
            return ExitCode.NotFound;
        }

        // A new key starts empty. Its mod revision is 0, so the save requires that it still does not exist.
        stored ??= new StoreEntry(key, default);
        if (!DiffPrinter.IsText(stored.Value.Span))
        {
            throw new UsageException(
                "the value is not text, and an editor could damage it. Use kvctl get and kvctl put --file"
            );
        }

        // The draft is the file that the user edits. It is kept for as long as it may hold text that the store lacks.
        string draft = CreateDraft(stored);
        bool hasUnsavedText = true;
        try
        {
            _isEditorOpen = true;
            int editorCode = await RunEditorAsync(session, draft, cancellationToken);
            _isEditorOpen = false;
            byte[] edited = await ReadDraftAsync(draft, stored.Value);
            hasUnsavedText = !stored.Value.Span.SequenceEqual(edited);
            if (editorCode != 0)
            {
                throw new UsageException(
                    $"the editor exited with {editorCode}, so nothing was changed. The variable EDITOR chooses the editor"
                );
            }

            if (!hasUnsavedText)
            {
                session.Note(
                    "the value is unchanged, so nothing was saved. A graphical editor must wait for its window, as with "
                        + ShellSyntax.Export("EDITOR", "code --wait")
                );
                return ExitCode.Ok;
            }

            cancellationToken.ThrowIfCancellationRequested();
            int code = await SaveAsync(session, stored, edited, cancellationToken);
            hasUnsavedText = code != ExitCode.Ok;
            return code;
        }
        finally
        {
            if (hasUnsavedText && File.Exists(draft))
            {
                session.Note($"your text is kept in {draft}");
                session.Note($"to compare it with the stored value: {ComparisonHint(name, draft)}");
            }
            else if (Directory.GetParent(draft) is { Exists: true } directory)
            {
                directory.Delete(recursive: true);
            }
        }
    }

    private static string ComparisonHint(string name, string draft) =>
        OperatingSystem.IsWindows()
            ? $"Compare-Object (kvctl get {ShellSyntax.Word(name)}) (Get-Content {ShellSyntax.Word(draft)})"
            : $"kvctl get {ShellSyntax.Word(name)} | diff - {ShellSyntax.Word(draft)}";

    private async Task<int> SaveAsync(
        Session session,
        StoreEntry stored,
        byte[] edited,
        CancellationToken cancellationToken
    )
    {
        if (FindMistake(stored.Value, edited) is { } mistake)
        {
            session.Note($"warning: {mistake}");
            if (!await _yes.ConfirmAsync(session, "Save it anyway?", cancellationToken))
            {
                // The user declined, which shares exit code 1 with "not found".
                return ExitCode.NotFound;
            }
        }

        PutOptions options = new()
        {
            Condition = WriteCondition.IfRevision(stored.ModRevision),
            Lease = stored.Lease == 0 ? null : stored.Lease,

            // Without it, a retry after a lost response would mistake our own write for a conflict.
            IdempotencyKey = FreshKey.Create(),
        };
        try
        {
            PutResult result = await session.Client.PutAsync(stored.Key, edited, options, cancellationToken);
            if (result.Applied)
            {
                return PutCommand.Report(session, options, result);
            }
        }
        catch (RaftStoreException e) when (e.Code == RaftStoreErrorCode.LeaseNotFound)
        {
            // The key has ended with its lease, which is a change like any other.
        }

        session.Note(
            $"edit: not applied. The key changed while you edited it; see kvctl history {ShellSyntax.Word(_key.GetValue(session))}"
        );
        return ExitCode.ConditionFailed;
    }

    /// <summary>
    /// Writes the value into the draft, the file that the user edits, and returns its path. The draft is in a directory
    /// that only this user can open, which also protects the editor's swap files.
    /// </summary>
    private static string CreateDraft(StoreEntry stored)
    {
        try
        {
            string extension = JsonError(stored.Value, JsonDialects[^1]) is null ? ".json" : ".txt";
            string draft = Path.Combine(Directory.CreateTempSubdirectory("kvctl-edit-").FullName, "value" + extension);
            File.WriteAllBytes(draft, stored.Value.Span);
            return draft;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            string variable = OperatingSystem.IsWindows() ? "TMP" : "TMPDIR";
            throw new UsageException(
                $"no file for the editor can be written in {Path.GetTempPath()}. Set {variable} to another directory"
            );
        }
    }

    /// <summary>
    /// Runs the editor through a shell, because the variable may hold options. A cancellation leaves it open, because
    /// it may hold unsaved text.
    /// </summary>
    /// <returns>Its exit code.</returns>
    private static async Task<int> RunEditorAsync(Session session, string draft, CancellationToken cancellationToken)
    {
        ProcessStartInfo start = EditorCommand(session.Io.Variable("EDITOR") ?? session.Io.Variable("VISUAL"), draft);
        try
        {
            using Process process = Process.Start(start)!;
            await process.WaitForExitAsync(cancellationToken);
            return process.ExitCode;
        }
        catch (Win32Exception)
        {
            throw new UsageException(
                $"there is no {start.FileName} to run an editor. Use kvctl get and kvctl put --if-revision"
            );
        }
    }

    /// <summary>The shell gets the draft's path in a variable, so that it interprets nothing in it.</summary>
    private static ProcessStartInfo EditorCommand(string? editor, string draft)
    {
        if (OperatingSystem.IsWindows())
        {
            // The second variable keeps cmd.exe from taking a program of the editor's name from the current directory.
            return new(ShellSyntax.WindowsCommandInterpreter, $"/d /s /c \"{editor ?? "notepad"} \"%KVCTL_DRAFT%\"\"")
            {
                Environment = { ["KVCTL_DRAFT"] = draft, ["NoDefaultCurrentDirectoryInExePath"] = "1" },
            };
        }

        // The trap keeps the shell alive after a Ctrl-C.
        return new("/bin/sh", ["-c", $"trap : INT; {editor ?? "vi"} \"$1\"", "kvctl", draft]);
    }

    /// <summary>
    /// Reads the edited value. Most editors end a file with a line break. It is dropped unless the value had one,
    /// because it would become part of a password or URL.
    /// </summary>
    private static async Task<byte[]> ReadDraftAsync(string draft, ByteSequence before)
    {
        byte[] edited = await InputFile.ReadAsync(
            "the value",
            "the editor's file",
            draft,
            Stream.Null,
            CancellationToken.None
        );
        if (edited is not [.., (byte)'\n'] || before.Span is [.., (byte)'\n'])
        {
            return edited;
        }

        // A line break on Windows has two bytes.
        bool hasNewReturn = edited is [.., (byte)'\r', _] && before.Span is not [.., (byte)'\r'];
        return hasNewReturn ? edited[..^2] : edited[..^1];
    }

    /// <returns>Why the new value is probably a mistake; null if it looks fine.</returns>
    private static string? FindMistake(ByteSequence before, ByteSequence after)
    {
        foreach (JsonDocumentOptions dialect in JsonDialects)
        {
            if (JsonError(before, dialect) is null && JsonError(after, dialect) is { } error)
            {
                return $"the value was valid JSON, but the new one is invalid at line {error.LineNumber + 1}, column {error.BytePositionInLine + 1}";
            }
        }

        return after.IsEmpty ? "the new value is empty" : null;
    }

    private static JsonException? JsonError(ByteSequence text, JsonDocumentOptions dialect)
    {
        try
        {
            JsonDocument.Parse(text.ToString().TrimStart('\uFEFF'), dialect).Dispose();
            return null;
        }
        catch (JsonException error)
        {
            return error;
        }
    }
}

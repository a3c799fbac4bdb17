using System.Text.Encodings.Web;
using System.Text.Json.Nodes;
using RaftStore.Contracts;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Auth;

/// <summary><c>kvctl auth export</c> and <c>kvctl auth apply</c>: roles, users and issuers as one JSON file.</summary>
internal static class AccessCommand
{
    public static Command CreateExport()
    {
        var command = new Command(
            "export",
            "Prints all roles, users and issuers as JSON, without secrets. kvctl auth apply reads that file."
        );
        command.SetAction(isWrite: false, async (session, cancellationToken) =>
        {
            AccessFile file = await session.Client.Auth.ExportAsync(cancellationToken);
            using MemoryStream text = new();
            await using (
                Utf8JsonWriter json = new(
                    text,
                    new JsonWriterOptions { Indented = true, Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping }
                )
            )
            {
                JsonSerializer.Serialize(json, file, ApiJson.Default.AccessFile);
            }

            session.Io.Write(Encoding.UTF8.GetString(text.ToArray()) + "\n");
            return ExitCode.Ok;
        });
        return command;
    }

    public static Command CreateApply()
    {
        var file = new TextArgument("FILE", "A file like that of kvctl auth export, or - for standard input.");
        var dryRun = new FlagOption("--dry-run", "Show what would change, and change nothing.");
        var prune = new FlagOption(
            "--prune",
            "Also delete the roles, users and issuers that the file does not list. Tokens stay."
        );
        var command = new Command(
            "apply",
            "Makes roles, users and issuers equal to a file. It is one change, and users keep their passwords. "
                + "Exits with 3 if no administrator could log in afterwards."
        )
        {
            file,
            dryRun,
            prune,
        };
        command.SetAction(isWrite: true, async (session, cancellationToken) =>
        {
            AccessFile access = await ReadAsync(session, file.GetValue(session), cancellationToken);
            ApplyAccessRequest request = new(access, prune.GetValue(session), dryRun.GetValue(session));
            ApplyAccessResponse result = await session.Client.Auth.ApplyAsync(request, cancellationToken);
            session.Print(result, ApiJson.Default.ApplyAccessResponse, Describe(result, request.DryRun));
            session.Warn(result.Warnings);
            return ExitCode.Ok;
        });
        return command;
    }

    private static string Describe(ApplyAccessResponse result, bool isDryRun)
    {
        StringBuilder text = new();
        foreach (AccessChange change in result.Changes)
        {
            text.Append($"{change.Action} {change.Kind} {change.Name}\n");
            text.AppendJoin("", change.Revoked.Select(grant => $"  - {grant}\n"));
            text.AppendJoin("", change.Granted.Select(grant => $"  + {grant}\n"));
        }

        if (result.Changes.Count == 0)
        {
            return "nothing to change\n";
        }

        return $"{text}{TextFormat.Count(result.Changes.Count, "change")} {(isDryRun ? "would be made; this was a dry run" : "made")}\n";
    }

    /// <summary>
    /// Parses the file strictly, because a misspelled field would silently leave a permission out, or a condition.
    /// </summary>
    private static async Task<AccessFile> ReadAsync(Session session, string path, CancellationToken cancellationToken)
    {
        byte[] bytes = await InputFile.ReadAsync("the file", "FILE", path, session.Io.Input, cancellationToken);
        try
        {
            using MemoryStream stream = new(bytes);
            JsonDocumentOptions strict = new() { AllowDuplicateProperties = false };
            if (
                await JsonNode.ParseAsync(stream, documentOptions: strict, cancellationToken: cancellationToken)
                is not JsonObject file
            )
            {
                throw new UsageException($"{path} must be a JSON object with \"roles\", \"users\" and \"issuers\"");
            }

            foreach (JsonObject issuer in (file["issuers"] as JsonArray ?? []).OfType<JsonObject>())
            {
                await InlineCaAsync(session, issuer, path, cancellationToken);
            }

            return file.Deserialize(AccessFileJson.Default.AccessFile)!;
        }
        catch (JsonException malformed) when (malformed.Path is not null)
        {
            throw new UsageException(
                $"{path}: at {malformed.Path.TrimStart('$', '.')}, a field is unknown, missing or of the wrong type. kvctl auth export shows the format"
            );
        }
        catch (Exception malformed) when (malformed is JsonException or InvalidOperationException or ArgumentException)
        {
            throw new UsageException($"{path} is not valid JSON: {malformed.Message}");
        }
    }

    /// <summary>Replaces an issuer's <c>caFile</c>, a path relative to the access file, by its content.</summary>
    private static async Task InlineCaAsync(
        Session session,
        JsonObject issuer,
        string accessPath,
        CancellationToken cancellationToken
    )
    {
        if (issuer["caFile"] is not JsonValue field || !field.TryGetValue(out string? name) || issuer.ContainsKey("ca"))
        {
            return;
        }

        string path = Path.Combine(Path.GetDirectoryName(Path.GetFullPath(accessPath))!, name);
        byte[] pem = await InputFile.ReadAsync("the file", "caFile", path, session.Io.Input, cancellationToken);
        issuer.Remove("caFile");
        issuer["ca"] = Encoding.UTF8.GetString(pem);
    }
}

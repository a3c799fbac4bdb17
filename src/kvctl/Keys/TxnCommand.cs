using System.Text.Json.Nodes;
using RaftStore.Client;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Keys;

/// <summary><c>kvctl txn FILE</c>: executes a transaction in the HTTP API's JSON format.</summary>
internal static class TxnCommand
{
    private const int MaxLeaseReads = 128;

    private const string Example = """
        {"encoding":"utf8",
         "compare":[{"key":"stock","target":"value","op":"=","value":"1"}],
         "success":[{"put":{"key":"stock","value":"0"}}],
         "failure":[{"get":{"key":"stock"}}]}
        """;

    public static Command Create()
    {
        var file = new TextArgument("FILE", "A file with the transaction as JSON. - reads it from standard input.");
        var command = new Command(
            "txn",
            "Reads and writes several keys in one transaction. It compares keys, then executes the success or the failure "
                + "operations, all in one revision. Prints the response as JSON. Exit code 3 means that a comparison failed.\n\nA transaction looks like "
                + "this:\n\n"
                + Example
        )
        {
            file,
        };
        command.Add(SharedOptions.Message());
        command.SetAction(isWrite: true, async (session, cancellationToken) =>
        {
            string path = file.GetValue(session);
            byte[] transaction = await InputFile.ReadAsync(
                "the transaction",
                "FILE",
                path,
                session.Io.Input,
                cancellationToken
            );
            JsonNode? request = Parse(path, transaction);
            (bool succeeded, ReadOnlyMemory<byte> response) = await session.Client.CommitJsonAsync(
                transaction,
                cancellationToken
            );
            session.Print(Encoding.UTF8.GetString(response.Span) + "\n");
            var result = JsonNode.Parse(response.Span);
            bool isUtf8 = (string?)request?["encoding"] == "utf8";
            ByteSequence[] replaced =
            [
                .. ReplacedKeys(request, result)
                    .Select(key => (ByteSequence)(isUtf8 ? Encoding.UTF8.GetBytes(key) : Convert.FromBase64String(key)))
                    .Order(),
            ];

            // A few keys may lie far apart, so they are read one by one. Thousands would take too many requests.
            foreach (ByteSequence[] keys in replaced.Chunk(1 + (replaced.Length / MaxLeaseReads)))
            {
                KeyRange range = keys is [var only]
                    ? KeyRange.Only(only)
                    : KeyRange.Between(keys[0], KeyRange.Only(keys[^1]).End);
                await TtlWarning.NoteAsync(session, range, (long)result!["revision"]! - 1, keys, cancellationToken);
            }

            return succeeded ? ExitCode.Ok : ExitCode.ConditionFailed;
        });
        return command;
    }

    /// <summary>The keys that existed, and that the executed branches have put without a TTL or a lease.</summary>
    private static IEnumerable<string> ReplacedKeys(JsonNode? request, JsonNode? result) =>
        result
            ?["responses"]?.AsArray()
            .SelectMany(
                (response, index) =>
                {
                    JsonNode? operation = request?[(bool)result["succeeded"]! ? "success" : "failure"]?[index];
                    return
                        (long?)response!["put"]?["version"] > 1
                        && operation?["put"] is { } put
                        && (put["ttl"] ?? put["lease"]) is null
                        ? [(string)put["key"]!]
                        : ReplacedKeys(operation?["txn"], response["txn"]);
                }
            )
        ?? [];

    // The server would also reject invalid JSON, but could not name the file and line.
    private static JsonNode? Parse(string path, byte[] transaction)
    {
        try
        {
            return JsonNode.Parse(transaction);
        }
        catch (JsonException e)
        {
            string position = e.LineNumber is { } line
                ? $" in line {line + 1}, at byte {e.BytePositionInLine + 1}"
                : "";
            throw new UsageException(
                $"{(path == "-" ? "standard input" : $"'{path}'")} is not JSON{position}; see kvctl txn --help"
            );
        }
    }
}

using RaftStore.Client;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Migration;

/// <summary><c>kvctl import FILE</c>: loads a file that <c>export</c> created.</summary>
internal static class ImportCommand
{
    /// <summary>Keys per transaction. A transaction can write at most 128 keys.</summary>
    private const int MaxBatchKeys = 100;

    /// <summary>A batch is sent once it reaches this size, which is well below the 4 MiB limit for a transaction.</summary>
    private const long MaxBatchBytes = 1 << 20;

    private const long ProgressPeriodMs = 2000;

    public static Command Create()
    {
        var file = new Argument<string?>("FILE")
        {
            Description = "A file written by kvctl export. - reads it from standard input.",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var etcd = new Option<string?>("--from-etcd")
        {
            Description = "Instead of a file, copy a running etcd with its leases, and follow its changes until you press Ctrl-C. Uses ETCDCTL_CACERT, "
                + "ETCDCTL_CERT, ETCDCTL_KEY and ETCDCTL_USER.",
            HelpName = "URL,…",
        };
        var prefix = new Option<string>("--prefix") { Description = "Copy only etcd's keys that begin with this.", DefaultValueFactory = _ => "" };
        var once = new Option<bool>("--once") { Description = "Copy etcd and stop, instead of following it." };
        var delete = new Option<bool>("--delete") { Description = "Delete keys that etcd does not have." };
        var command = new Command(
            "import",
            "Writes the keys and values of a file, up to 100 keys at once. Each line is a JSON object with \"key\" and \"value\", and \"encoding\": utf8 for "
            + "plain strings, or base64. Existing keys are replaced; others stay. If it stops halfway, run it again. An import into a store without keys, "
            + "and every import from etcd, first raises the revision and compacts all history, so that migrated clients read everything again.")
        { file, etcd, prefix, once, delete };
        command.SetAction(isWrite: true, async (session, cancellationToken) =>
        {
            if (session.Parsed.GetValue(etcd) is { } addresses)
            {
                byte[] common = session.PrefixBytes(session.Parsed.GetValue(prefix)!);
                return await EtcdImportCommand.RunAsync(
                    session,
                    new(GlobalOptions.ParseEndpoints("--from-etcd", addresses), common, session.Parsed.GetValue(once), session.Parsed.GetValue(delete)),
                    cancellationToken);
            }

            string path = session.Parsed.GetValue(file) ?? throw new UsageException("give a FILE, or --from-etcd");
            await using Stream input = path == "-" ? session.Io.Input : Open(path);
            using var lines = new StreamReader(input, new UTF8Encoding(false, throwOnInvalidBytes: true), leaveOpen: path == "-");
            return await ImportAsync(session, path == "-" ? "standard input" : $"'{path}'", lines, cancellationToken);
        });
        return command;
    }

    private static FileStream Open(string path)
    {
        try
        {
            return File.OpenRead(path);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or ArgumentException)
        {
            throw new UsageException($"FILE '{path}' cannot be read: {FileErrors.Of(path, e)}");
        }
    }

    private static async Task<int> ImportAsync(Session session, string what, StreamReader lines, CancellationToken cancellationToken)
    {
        long written = 0;
        long nextProgressMs = Environment.TickCount64 + ProgressPeriodMs;
        SortedDictionary<byte[], byte[]> batch = new(Comparer<byte[]>.Create((left, right) => left.AsSpan().SequenceCompareTo(right)));
        long bytes = 0;
        try
        {
            for (long number = 1; await lines.ReadLineAsync(cancellationToken) is { } line; number++)
            {
                if (line.Length == 0)
                {
                    continue;
                }

                (byte[] key, byte[] value) = Parse(what, number, line);
                if (batch.Count == MaxBatchKeys || batch.ContainsKey(key) || (batch.Count > 0 && bytes + value.Length > MaxBatchBytes))
                {
                    written += await WriteAsync(session.Client, batch, cancellationToken);
                    bytes = 0;
                }

                if (written == 0 && batch.Count == 0)
                {
                    await BumpIfEmptyAsync(session, cancellationToken);
                }

                batch.Add(key, value);
                bytes += key.Length + value.Length;
                if (Environment.TickCount64 >= nextProgressMs)
                {
                    session.Note($"imported {TextFormat.Count(written, "key")} so far");
                    nextProgressMs = Environment.TickCount64 + ProgressPeriodMs;
                }
            }

            written += await WriteAsync(session.Client, batch, cancellationToken);
        }
        catch (UsageException e)
        {
            throw new UsageException($"{e.Message}. {TextFormat.Count(written, "key")} imported before it; correct the file and run the same command again");
        }
        catch (Exception e) when (e is RaftStoreException or OperationCanceledException)
        {
            session.Note($"stopped after {TextFormat.Count(written, "key")}, for the following reason; run the same command again to import the rest");
            throw;
        }
        catch (DecoderFallbackException)
        {
            throw new UsageException($"{what} is not UTF-8 text; kvctl export writes such files");
        }

        session.Print(session.IsJson ? Json.Line(new(written), MigrationJson.Default.ImportOutput) : $"imported {TextFormat.Count(written, "key")}\n");
        return ExitCode.Ok;
    }

    /// <summary>Raises the store's revision if the store is empty. An import into an empty store is treated as a migration. After a migration, clients may
    /// still hold revision numbers from the old store. A non-empty store is left unchanged, because raising the revision would compact its history.</summary>
    private static async Task BumpIfEmptyAsync(Session session, CancellationToken cancellationToken)
    {
        string reason = "the store has keys already";
        try
        {
            ListOptions one = new() { PageSize = 1, KeysOnly = true };
            if ((await session.Client.ListPageAsync(KeyRange.All, one, cancellationToken: cancellationToken)).Entries.Count == 0)
            {
                await session.Client.Maintenance.BumpRevisionAsync(aboveRevision: 0, cancellationToken);
                return;
            }
        }
        catch (RaftStoreException refused) when (refused.Status is 403 or 404)
        {
            reason = refused.Detail?.TrimEnd('.') ?? "the server cannot do it";
        }

        session.Note($"the revision is not raised ({reason}). Restart any clients that move here from another store");
    }

    private static async Task<int> WriteAsync(RaftStoreClient client, SortedDictionary<byte[], byte[]> batch, CancellationToken cancellationToken)
    {
        int count = batch.Count;
        if (count == 1)
        {
            // Send a plain put, because a single value may exceed the size limit of a transaction.
            await client.PutAsync(batch.First().Key, batch.First().Value, cancellationToken: cancellationToken);
        }
        else if (count > 1)
        {
            TxnBuilder puts = client.Txn();
            foreach ((byte[] key, byte[] value) in batch)
            {
                puts.Put(key, value);
            }

            await puts.CommitAsync(cancellationToken);
        }

        batch.Clear();
        return count;
    }

    private static (byte[] Key, byte[] Value) Parse(string what, long number, string line)
    {
        try
        {
            using var document = JsonDocument.Parse(line);
            JsonElement item = document.RootElement;
            bool isText = item.TryGetProperty("encoding", out JsonElement encoding) && encoding.GetString() == "utf8";
            JsonElement key = item.GetProperty("key");
            JsonElement value = item.GetProperty("value");
            return isText ? (Encoding.UTF8.GetBytes(key.GetString()!), Encoding.UTF8.GetBytes(value.GetString()!))
                : (key.GetBytesFromBase64(), value.GetBytesFromBase64());
        }
        catch (Exception e) when (e is JsonException or KeyNotFoundException or InvalidOperationException or FormatException or ArgumentNullException)
        {
            throw new UsageException($"line {number} of {what} is not a JSON object with \"key\" and \"value\"; see kvctl import --help");
        }
    }
}

using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using RaftStore.Kvctl.Terminal;
using RaftStore.Storage.Files;

namespace RaftStore.Kvctl.Sessions;

/// <summary>A named cluster: its endpoints, id and CA.</summary>
/// <param name="Endpoints">Client addresses, separated by commas, as for <c>--endpoints</c>.</param>
/// <param name="ClusterId">The expected cluster id; null accepts any.</param>
/// <param name="CaFile">The file in <c>--cacert</c>; null for the system's trust store.</param>
internal sealed record SavedContext(
    string Endpoints,
    string? ClusterId,
    [property: JsonPropertyName("cacert")] string? CaFile
);

/// <summary>
/// The saved contexts of a user: one JSON file that only the user can read. Fields written by newer kvctl versions are
/// preserved.
/// </summary>
internal sealed class ContextFile
{
    private static readonly JsonWriterOptions Layout = new() { Indented = true };

    private readonly string? _path;
    private readonly JsonObject _root;

    private ContextFile(string? path, JsonObject root)
    {
        _path = path;
        _root = root;
    }

    /// <summary>The name of the default context; null for none.</summary>
    public string? Current
    {
        get => Text(_root, "current");
        set => _root["current"] = value;
    }

    /// <summary>The names of all contexts, sorted.</summary>
    public IReadOnlyList<string> Names => [.. Contexts.Select(context => context.Key).Order(StringComparer.Ordinal)];

    private JsonObject Contexts => GetOrAddObject(_root, "contexts");

    /// <summary>The tokens saved by <c>kvctl login</c>, keyed by node address.</summary>
    private JsonObject Tokens => GetOrAddObject(_root, "tokens");

    /// <summary>
    /// Reads <c>$XDG_CONFIG_HOME/kvctl/contexts.json</c>, or <c>~/.config/kvctl/contexts.json</c>; a missing file has
    /// no contexts.
    /// </summary>
    /// <exception cref="UsageException">The file cannot be read.</exception>
    public static ContextFile Read(CommandIo io)
    {
        string? path = FindPath(io);
        if (path is null)
        {
            return new ContextFile(path, []);
        }

        try
        {
            return new ContextFile(
                path,
                JsonNode.Parse(File.ReadAllBytes(path)) as JsonObject
                    ?? throw new JsonException("it is not a JSON object")
            );
        }
        catch (Exception e) when (e is FileNotFoundException or DirectoryNotFoundException)
        {
            return new ContextFile(path, []);
        }
        catch (Exception e) when (e is JsonException or IOException or UnauthorizedAccessException)
        {
            // The message of a syntax error may quote the saved tokens.
            string reason = e is JsonException { LineNumber: { } line } ? $"line {line + 1} is not JSON" : e.Message;
            throw new UsageException($"the saved contexts cannot be read: correct or remove {path} ({reason})");
        }
    }

    /// <summary>Returns the context with the given name.</summary>
    /// <exception cref="UsageException">The context does not exist.</exception>
    public SavedContext Get(string name)
    {
        if (Contexts[name] is JsonObject context && Text(context, "endpoints") is { } endpoints)
        {
            return new SavedContext(endpoints, Text(context, "clusterId"), Text(context, "cacert"));
        }

        throw new UsageException(
            Names.Count == 0
                ? $"there is no context '{name}'; save one with kvctl context add NAME --endpoints URL,…"
                : $"there is no context '{name}'; there are {string.Join(", ", Names)}"
        );
    }

    /// <summary>Adds a context, or updates the existing context with that name.</summary>
    public void Set(string name, SavedContext context)
    {
        JsonObject saved = GetOrAddObject(Contexts, name);
        saved["endpoints"] = context.Endpoints;
        saved["clusterId"] = context.ClusterId;
        saved["cacert"] = context.CaFile;
    }

    /// <summary>Removes a context, if there is one with that name.</summary>
    public void Remove(string name)
    {
        Contexts.Remove(name);
        if (Current == name)
        {
            Current = null;
        }
    }

    /// <summary>The token for one of these nodes, or null.</summary>
    public string? TokenFor(IReadOnlyList<Uri> endpoints) =>
        endpoints.Select(endpoint => Text(Tokens, endpoint.ToString())).FirstOrDefault(token => token is not null);

    /// <summary>Remembers a token for these nodes.</summary>
    public void SetToken(IReadOnlyList<Uri> endpoints, string token)
    {
        foreach (Uri endpoint in endpoints)
        {
            Tokens[endpoint.ToString()] = token;
        }
    }

    /// <summary>Forgets the tokens for these nodes.</summary>
    /// <returns>The different tokens that were saved for them.</returns>
    public string[] RemoveTokens(IReadOnlyList<Uri> endpoints)
    {
        string[] removed = [.. endpoints.Select(endpoint => TokenFor([endpoint])).OfType<string>().Distinct()];
        foreach (Uri endpoint in endpoints)
        {
            Tokens.Remove(endpoint.ToString());
        }

        return removed;
    }

    /// <summary>Replaces the file atomically.</summary>
    /// <exception cref="UsageException">The file cannot be written.</exception>
    public void Save()
    {
        string path = _path
            ?? throw new UsageException("there is no directory for contexts: set HOME or XDG_CONFIG_HOME");
        try
        {
            string directory = Path.GetDirectoryName(path)!;
            if (OperatingSystem.IsWindows())
            {
                Directory.CreateDirectory(directory);
            }
            else
            {
                Directory.CreateDirectory(
                    directory,
                    UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute
                );
            }

            IFileSystem files = LocalDisk.Open();

            // The file may be a symbolic link, for example into a dotfiles directory.
            path = FileSystems.FollowLinks(path);
            string temporary = $"{path}.{Environment.ProcessId}.tmp";
            using (FileStream file = LocalDisk.CreateSecret(temporary))
            using (var json = new Utf8JsonWriter(file, Layout))
            {
                _root.WriteTo(json);
            }

            using (IFile written = files.Open(temporary, FileOpenMode.ReadWrite))
            {
                written.DataSync();
            }

            files.Rename(temporary, path);
            files.SyncDirectory(Path.GetDirectoryName(path)!);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or StorageIoException)
        {
            throw new UsageException(
                $"the contexts cannot be saved: {FileErrors.Of(path, e)}; set XDG_CONFIG_HOME to a directory that you can write to"
            );
        }
    }

    private static JsonObject GetOrAddObject(JsonObject parent, string name)
    {
        if (parent[name] is not JsonObject part)
        {
            part = [];
            parent[name] = part;
        }

        return part;
    }

    private static string? Text(JsonObject json, string name) =>
        json[name] is JsonValue value && value.TryGetValue(out string? text) ? text : null;

    private static string? FindPath(CommandIo io)
    {
        if (io.Environment("XDG_CONFIG_HOME") is { } given && Path.IsPathFullyQualified(given))
        {
            return Path.Combine(given, "kvctl", "contexts.json");
        }

        string? home = io.Environment("HOME") ?? io.Environment("USERPROFILE");
        if (home is not null && Path.IsPathFullyQualified(home))
        {
            return Path.Combine(home, ".config", "kvctl", "contexts.json");
        }

        return null;
    }
}

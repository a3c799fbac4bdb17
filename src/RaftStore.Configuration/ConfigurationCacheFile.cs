using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using RaftStore.Client;

namespace RaftStore.Configuration;

/// <summary>
/// The file that caches a source's latest values. The first line is the SHA-256 of the rest of the file, in hex. After
/// the first line, the file holds a <see cref="CachedConfiguration"/> as JSON.
/// </summary>
internal sealed class ConfigurationCacheFile(string path, string prefix, RaftStoreClientOptions client)
{
    /// <summary>The hash in hex, and a newline.</summary>
    private const int HeaderBytes = (SHA256.HashSizeInBytes * 2) + 1;

    private readonly string _path = Path.GetFullPath(path);
    private readonly string[] _endpoints = [.. client.Endpoints.Select(endpoint => endpoint.Authority)];

    /// <summary>True while the file holds the values of another cluster or prefix, or unknown ones.</summary>
    private bool _isForeign;

    /// <summary>True if the file may exist, but <see cref="TryLoad"/> could not read it.</summary>
    public bool IsUnreadable { get; private set; }

    /// <summary>Why <see cref="TryLoad"/> returned null, as a sentence.</summary>
    public string? Problem { get; private set; }

    /// <summary>
    /// Replaces the file. An empty configuration never replaces a foreign one, because the endpoints or the prefix may
    /// be a mistake.
    /// </summary>
    /// <exception cref="InvalidOperationException">
    /// The file cannot be written. A failed write leaves the existing cache file intact.
    /// </exception>
    public void Save(LoadedConfiguration loaded)
    {
        if (_isForeign && loaded.Values.Count == 0)
        {
            return;
        }

        _isForeign = false;

        byte[] json = JsonSerializer.SerializeToUtf8Bytes(
            new(prefix, client.ClusterId, _endpoints, loaded),
            ConfigurationCacheJson.Default.CachedConfiguration
        );

        // Instances may share the file, so each write has its own temporary name. WriteThrough makes the bytes durable
        // before the rename.
        string temporary = $"{_path}.{Guid.NewGuid():N}.tmp";
        FileStreamOptions creation = new()
        {
            Mode = FileMode.CreateNew,
            Access = FileAccess.Write,
            Options = FileOptions.WriteThrough,
            BufferSize = 0,
        };
        if (!OperatingSystem.IsWindows())
        {
            creation.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        }

        try
        {
            Directory.CreateDirectory(Path.GetDirectoryName(_path)!);
            try
            {
                using (FileStream file = new(temporary, creation))
                {
                    file.Write([.. HeaderOf(json), .. json]);
                }

                File.Move(temporary, _path, overwrite: true);
            }
            finally
            {
                File.Delete(temporary);
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new InvalidOperationException($"LastGoodCopyPath '{_path}' cannot be written: {e.Message}", e);
        }
    }

    /// <returns>Null if the file is missing, damaged, or belongs to another source.</returns>
    public LoadedConfiguration? TryLoad()
    {
        CachedConfiguration? content;
        try
        {
            byte[] file = File.ReadAllBytes(_path);
            content =
                file.Length > HeaderBytes && file.AsSpan().StartsWith(HeaderOf(file.AsSpan(HeaderBytes)))
                    ? JsonSerializer.Deserialize(
                        file.AsSpan(HeaderBytes),
                        ConfigurationCacheJson.Default.CachedConfiguration
                    )
                    : null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or JsonException)
        {
            _isForeign = IsUnreadable = e is not (FileNotFoundException or DirectoryNotFoundException);
            return Unusable(IsUnreadable ? $"cannot be read ({e.Message})" : "does not exist yet");
        }

        if (content is not { Endpoints: not null, Loaded: { Cluster: not null, Values: not null, Json: not null } })
        {
            return Unusable("is damaged");
        }

        _isForeign = content.Prefix != prefix || !IsOfThisCluster(content);
        if (!_isForeign)
        {
            return content.Loaded;
        }

        return Unusable(
            content.Prefix != prefix
                ? $"belongs to the prefix '{content.Prefix}'"
                : $"belongs to another cluster, at {string.Join(',', content.Endpoints)}"
        );
    }

    private static byte[] HeaderOf(ReadOnlySpan<byte> json) =>
        Encoding.ASCII.GetBytes(Convert.ToHexString(SHA256.HashData(json)) + "\n");

    /// <summary>
    /// Whether the cached values come from the cluster that the client options name. The check cannot contact the
    /// cluster, because the cache is used when the store is down. If either cluster id is unknown, the endpoints are
    /// compared instead. One common endpoint is enough, because members can be replaced over time.
    /// </summary>
    private bool IsOfThisCluster(CachedConfiguration content) =>
        content.ClusterId is not null && client.ClusterId is not null
            ? content.ClusterId.Equals(client.ClusterId, StringComparison.OrdinalIgnoreCase)
            : content.Endpoints.Intersect(_endpoints).Any();

    private LoadedConfiguration? Unusable(string reason)
    {
        Problem = $"The last good copy '{_path}' {reason}.";
        return null;
    }
}

/// <summary>A configuration, and the options of the source that loaded it.</summary>
internal sealed record CachedConfiguration(
    string Prefix,
    string? ClusterId,
    string[] Endpoints,
    LoadedConfiguration Loaded
);

/// <summary>
/// The values by configuration path, the cluster and revision that they came from, and the last valid text of each JSON
/// key.
/// </summary>
internal sealed record LoadedConfiguration(
    ClusterPosition Cluster,
    Dictionary<string, string?> Values,
    Dictionary<string, string> Json
);

[JsonSourceGenerationOptions(JsonSerializerDefaults.Web, WriteIndented = true)]
[JsonSerializable(typeof(CachedConfiguration))]
internal sealed partial class ConfigurationCacheJson : JsonSerializerContext;

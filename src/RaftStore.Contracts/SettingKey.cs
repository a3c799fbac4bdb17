using System.Text.RegularExpressions;

namespace RaftStore.Contracts;

/// <summary>
/// How a key below a prefix names a setting. <c>/</c> and <c>:</c> separate the names, and <c>%2F</c> is a slash within
/// a name. If a name contains <c>%2F</c> itself, its key has <c>%252F</c>. No other percent sign is special.
/// </summary>
public static partial class SettingKey
{
    /// <summary>The part of a key that stands for one name.</summary>
    public static string Escape(string name) => EscapedSlash().Replace(name, "%25${rest}").Replace("/", "%2F");

    /// <summary>The path in .NET's configuration: <c>Limits/Max</c> becomes <c>Limits:Max</c>.</summary>
    public static string ToPath(string key) =>
        EscapedSlash().Replace(key.Replace('/', ':'), found => found.Value == "%2F" ? "/" : $"%{found.Value[3..]}");

    /// <summary>True for the empty key with which Consul marks a folder. It is no setting.</summary>
    public static bool IsFolder(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value) =>
        key is [.., (byte)'/'] && value.IsEmpty;

    [GeneratedRegex("%(?<rest>(25)*2F)")]
    private static partial Regex EscapedSlash();
}

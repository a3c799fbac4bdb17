using System.Text.RegularExpressions;

namespace RaftStore.Backup.EtcdFiles;

/// <summary>The password hashes that etcd and RaftStore can both check.</summary>
public static partial class Bcrypt
{
    /// <summary>
    /// The highest cost, at which a hash takes about a second. Logins are checked one at a time. etcd's default is 10.
    /// </summary>
    public const int MaxCost = 14;

    /// <summary>True for a bcrypt hash of cost 4 to <see cref="MaxCost"/>.</summary>
    public static bool IsUsable(string hash) =>
        Pattern().Match(hash) is { Success: true } match
        && int.Parse(match.Groups[1].ValueSpan, CultureInfo.InvariantCulture) is >= 4 and <= MaxCost;

    [GeneratedRegex(@"^\$2[aby]\$([0-9]{2})\$[./A-Za-z0-9]{53}\z")]
    private static partial Regex Pattern();
}

using RaftStore.Kv.Auth;
using RaftStore.Kv.State;

namespace RaftStore.Kv.Commands;

/// <summary>
/// Raises the <see cref="RulesVersion"/> for all later entries. Every log begins with this command. Propose it again
/// only after every member supports the new version.
/// </summary>
/// <param name="Version">The command has no effect unless the requested version is above the active version.</param>
/// <remarks>
/// <code>
///  0  kind 20, format 1, flags 0, 0
///  4  u32  how many numbers follow
///  8  i64  the version
/// </code>
/// </remarks>
public readonly record struct UpgradeRulesCommand(RulesVersion Version) : ICommand<UpgradeRulesCommand>, IKvCommand
{
    /// <inheritdoc/>
    public static byte Kind => 20;

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Encode() => CommandLayout.EncodeNumbers(Kind, (long)Version);

    /// <inheritdoc/>
    public static bool MayGrow(ReadOnlySpan<byte> bytes) => false;

    /// <inheritdoc/>
    public static string? Read(ReadOnlySpan<byte> bytes, out UpgradeRulesCommand command)
    {
        command = default;
        if (CommandLayout.CheckNumbers(bytes, count: 1) is { } error)
        {
            return error;
        }

        long version = CommandLayout.NumberAt(bytes, 0);
        if (version is <= (long)RulesVersion.None or > (long)RulesVersion.Latest)
        {
            return $"the cluster uses rules version {version}, but this build supports none above {RulesVersion.Latest:D}";
        }

        command = new UpgradeRulesCommand((RulesVersion)version);
        return null;
    }

    bool ICommand<UpgradeRulesCommand>.IsAllowed(AccountPermissions permissions, KvState? state) => true;

    KvResult ICommand<UpgradeRulesCommand>.Apply(ApplyContext entry)
    {
        if (Version > entry.State.Rules)
        {
            entry.State.Rules = Version;
        }

        return entry.Unchanged(KvStatus.Done);
    }
}

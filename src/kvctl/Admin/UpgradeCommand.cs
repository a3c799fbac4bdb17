using RaftStore.Contracts;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Admin;

/// <summary><c>kvctl upgrade finalize</c>: ends a rolling upgrade.</summary>
internal static class UpgradeCommand
{
    public static Command Create()
    {
        var finalize = new Command(
            "finalize",
            "Enables the features of the new version, once every member runs it. This cannot be undone: older versions "
                + "can no longer run in this cluster. Exits with 3 if a member is down or not upgraded."
        );
        finalize.SetAction(isWrite: true, FinalizeAsync);
        return new Command(
            "upgrade",
            "Manages a rolling upgrade. See docs/upgrade-or-restart.md. kvctl status shows the members' versions."
        )
        {
            finalize,
        };
    }

    private static async Task<int> FinalizeAsync(Session session, CancellationToken cancellationToken)
    {
        FinalizeUpgradeResponse done = await session.Client.Members.FinalizeUpgradeAsync(cancellationToken);
        session.Print(
            done,
            ApiJson.Default.FinalizeUpgradeResponse,
            done.RulesVersion == done.PreviousRulesVersion
                ? $"nothing to finalize: the cluster already uses rules version {done.RulesVersion}\n"
                : $"finalized: the cluster now uses rules version {done.RulesVersion} instead of {done.PreviousRulesVersion}\n"
        );
        return ExitCode.Ok;
    }
}

using RaftStore.Kvctl.Sessions;

namespace RaftStore.Kvctl.Migration;

/// <summary>The options that <c>import</c> and <c>copy</c> share.</summary>
internal sealed class ReleaseOptions
{
    public FlagOption Prune { get; } =
        new("--prune", "Delete the prefix's other keys. Keys with a lease stay. Asks if it would keep none.");

    public YesOption Yes { get; } = new();

    public FlagOption DryRun { get; } =
        new("--dry-run", "Show the changes as a diff, with the store's revision, and write nothing.");

    public FlagOption KeysOnly { get; } = new("--keys-only", "With --dry-run: leave out the values.");

    public FlagOption ExitCode { get; } = new("--exit-code", "With --dry-run: exit with 3 if anything differs.");

    public NumberOption<long> IfRevision { get; } =
        new(
            "--if-revision",
            "Write nothing, and exit with 3, if a key under the prefix has changed after this revision."
        )
        {
            Min = 1,
        };

    public FlagOption InBatches { get; } =
        new(
            "--in-batches",
            "Allow several revisions if one transaction is too small. Readers then see the changes in parts."
        );

    public void AddTo(Command command) =>
        Array.ForEach<Option>([Prune, Yes, DryRun, KeysOnly, ExitCode, IfRevision, InBatches], command.Add);

    /// <summary>Refuses the options that would have no effect.</summary>
    public void Check(Session session) =>
        session.Refuse("without --dry-run", DryRun.GetValue(session) ? [] : [KeysOnly, ExitCode]);
}

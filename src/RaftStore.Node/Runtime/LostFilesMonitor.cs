using RaftStore.Node.Loop;

namespace RaftStore.Node.Runtime;

/// <summary>
/// Takes the node out of service while its files are not at their paths (ADR 53). The threads that use the disk notice
/// the loss, and write the files again. Event loop only.
/// </summary>
internal sealed class LostFilesMonitor(LoopContext context, GuardedFileSystem? files) : LoopComponent
{
    private FileLoss? _loss;
    private FileLoss? _repaired;

    // A completed write releases acknowledgements at once, before the iteration gets to Submit.
    public override void Register(InputRouter inputs) => inputs.Add<LogCompletionInput>(_ => Refresh());

    public override void Submit() => Refresh();

    private void Refresh()
    {
        FileLoss? loss = files?.Loss;
        if (!ReferenceEquals(loss, _loss))
        {
            _loss = loss;
            context.LostFiles = loss is null ? null : new LostFiles(loss.Path, loss.Obstacle);
            context.Outbox.WithholdsPromises = loss is not null;
            context.StateChanged();
        }

        if (files?.LastRepaired is { } repaired && !ReferenceEquals(repaired, _repaired))
        {
            _repaired = repaired;
            context.RepairedFiles = new LostFiles(repaired.Path, repaired.Obstacle);
        }
    }
}

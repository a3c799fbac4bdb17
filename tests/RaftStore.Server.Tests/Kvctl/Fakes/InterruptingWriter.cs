namespace RaftStore.Kvctl.Tests.Fakes;

/// <summary>Records what is written, and cancels as soon as a line of it contains a text.</summary>
internal sealed class InterruptingWriter(string said, CancellationTokenSource interrupt) : StringWriter
{
    public override void WriteLine(string? value)
    {
        base.WriteLine(value);
        if (value?.Contains(said) == true)
        {
            _ = interrupt.CancelAsync();
        }
    }
}

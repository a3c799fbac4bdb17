namespace RaftStore.Kvctl.Tests.Fakes;

/// <summary>Records what is written, and cancels as soon as a line of it contains a text.</summary>
internal sealed class InterruptingWriter(string said, CancellationTokenSource interrupt) : StringWriter
{
    public override Task WriteLineAsync(string? value)
    {
        WriteLine(value);
        return value?.Contains(said) == true ? interrupt.CancelAsync() : Task.CompletedTask;
    }
}

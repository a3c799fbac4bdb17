using RaftStore.Node.Threads;

namespace RaftStore.Node.Tests.Threads;

public sealed class InlineExecutionPolicyTests
{
    private readonly InlineExecutionPolicy _policy = new();

    [Fact]
    public void WritesInline_SlowThenQuickSyncs_StopsAndResumes()
    {
        Assert.True(_policy.WritesInline);
        Write(40, 20_000);
        Assert.False(_policy.WritesInline);

        Write(40, 100);

        Assert.True(_policy.WritesInline);
    }

    [Fact]
    public void WritesInline_OneSlowSync_Stays()
    {
        Write(10, 100);
        Write(1, 20_000);

        Assert.True(_policy.WritesInline);
    }

    private void Write(int times, long microseconds)
    {
        for (int i = 0; i < times; i++)
        {
            _policy.Wrote(microseconds);
        }
    }
}

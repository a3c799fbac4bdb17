using RaftStore.Verification.Coordination;

namespace RaftStore.Verification.Tests.Coordination;

public sealed class QuotaModelTests
{
    [Theory]
    [InlineData("was exceeded", CallOutcome.Done, 101, 101)]
    [InlineData("had a wrong usage", CallOutcome.Done, 99, 100)]
    [InlineData("had a wrong usage", CallOutcome.Done, null, 0)]
    [InlineData("let a refused write through", CallOutcome.Gone, 100, 100)]
    [InlineData("let a refused write through", CallOutcome.NotApplied, 100, 100)]
    [InlineData(null, CallOutcome.Done, 100, 100)]
    [InlineData(null, CallOutcome.Unknown, 100, 100)]
    public void Check_WriteThatAReadSaw_IsJudged(
        string? violation,
        CallOutcome outcome,
        int? reportedBytes,
        int listedBytes
    )
    {
        CoordinationCall read = new(CallKind.Read, CallOutcome.Done, "n1", 2, 3)
        {
            Quota = new QuotaUsageObservation(reportedBytes, listedBytes, [7]),
        };
        CoordinationCall write = new(CallKind.Write, outcome, "n2", 1, 4) { Sequence = 7 };
        CoordinationCall unseen = new(CallKind.Write, CallOutcome.Gone, "n3", 0, 1) { Sequence = 8 };

        Assert.Equal(violation, QuotaModel.Check(maxBytes: 100, [read, write, unseen]).SingleOrDefault()?.Title);
    }
}

using RaftStore.Verification.Operations;

namespace RaftStore.Verification.Tests;

public sealed class StaleReadsTests
{
    private static readonly Operation[] Puts =
    [
        Put("blue", revision: 2, second: 1),
        Put("green", revision: 3, second: 5),
    ];

    [Fact]
    public void FindOldest_TwoReadsOfAnOverwrittenValue_ExplainsTheLaterInTwoSentences()
    {
        Operation[] history = [.. Puts, ReadBlue(second: 7), ReadBlue(second: 9)];

        Violation violation = StaleReads.FindOldest(history, unitsPerSecond: 1)!;

        Assert.Equal([history[1], history[3]], violation.Piece);
        Assert.Matches(
            @"^Client 2 read the old value 'blue', although 'green' had replaced it 3(\.0*)? s before\. [^.]*\.$",
            violation.Sentences[^1]
        );
        Assert.Equal(
            Verdict.NotLinearizable,
            LinearizabilityChecker.Check(violation.Piece, new CheckOptions()).Verdict
        );
    }

    [Theory]
    [InlineData(3)]
    [InlineData(5)]
    [InlineData(6)]
    public void FindOldest_ReadBeforeOrDuringTheWrite_FindsNothing(int second) =>
        Assert.Null(StaleReads.FindOldest([.. Puts, ReadBlue(second)], unitsPerSecond: 1));

    private static Operation Put(string value, long revision, int second) =>
        At(second) with
        {
            Client = 1,
            Kind = OperationKind.Put,
            Value = value,
            Revision = revision,
            Changed = true,
        };

    private static Operation ReadBlue(int second) => At(second) with { Value = "blue", Revision = 2, ModRevision = 2 };

    private static Operation At(int second) =>
        new()
        {
            Client = 2,
            Kind = OperationKind.Get,
            Key = "color",
            InvokedAt = second,
            CompletedAt = second + 1,
            Outcome = OperationOutcome.Ok,
        };
}

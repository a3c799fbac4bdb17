using RaftStore.Verification.Coordination;

namespace RaftStore.Verification.Tests.Coordination;

/// <summary>
/// Each request is written as its kind, its times in milliseconds, its outcome unless that is Done, and its numbers.
/// Everything lives for one second.
/// </summary>
public sealed class ModelTests
{
    [Theory]
    [InlineData("ended early", "Write 2-3, Read 900-940")]
    [InlineData("ended early", "Write 2-3, Renewal 500-501, Read 1400-1401")]
    [InlineData("ended early", "Write 2-3 Unknown, Read 4-5 keys=3, Read 6-7")]
    [InlineData("ended early", "Release 2-3 NotApplied, Renewal 4-5 Gone")]
    [InlineData("ended early", "Release 2-3 Gone")]
    [InlineData("ended early", "Renewal 2-3 Gone, Release 4-5 Unknown")]
    [InlineData("had only some of its keys", "Write 2-3, Read 2000-2001 keys=2")]
    [InlineData("came back", "Write 2-3, Release 4-5, Read 6-7 keys=3")]
    [InlineData("came back", "Renewal 2000-2001 Gone, Write 2002-2003")]
    [InlineData("came back", "Write 2-3, Read 2000-2001, Renewal 2002-2003")]
    [InlineData(null, "Write 2-3, Read 4-1000")]
    [InlineData(null, "Write 2-3, Renewal 500-1499, Read 1500-1501")]
    [InlineData(null, "Write 2-3, Renewal 500-501 Unknown, Read 1000-1001")]
    [InlineData(null, "Write 2-3, Read 4-5 Unknown, Read 9000-9001 keys=3")]
    [InlineData(null, "Write 2-3 Unknown, Read 4-5, Read 6-7 keys=3")]
    [InlineData(null, "Write 2-3, Release 4-5 Unknown, Renewal 6-7, Read 8-9, Release 10-11 Gone")]
    public void Lease_History_IsJudged(string? violation, string history) =>
        Assert.Equal(violation, LeaseModel.Check(Parse("Grant 0-1, " + history))?.Title);

    [Theory]
    [InlineData("gave different responses", "Write 2-3 n=1 version=1 rev=5, Write 4-5 n=1 version=1 rev=6")]
    [InlineData("gave different responses", "Write 2-3 n=1 version=1 rev=5, Write 4-5 n=1 version=2 rev=5")]
    [InlineData("did not apply each write once", "Write 2-3 Unknown n=1, Write 4-5 n=1 version=2")]
    [InlineData("did not apply each write once", "Write 2-3 n=1 version=1, Write 4-5 n=2 version=1")]
    [InlineData(
        "did not apply each write once",
        "Write 2-3 n=1 version=1, Write 4-5 n=1 version=1, Read 6-7 version=2"
    )]
    [InlineData("did not apply each write once", "Write 2-3 n=1 version=1, Read 4-5 version=0")]
    [InlineData("was forgotten early", "Write 2-3 n=1 version=1, Write 4-5 n=2 version=2, Write 6-7 Gone n=1")]
    [InlineData(
        null,
        "Write 2-3 Unknown n=1, Read 4-5 version=0, Read 6-7 version=1, Write 8-9 n=1 version=1 rev=5, Write 10-11 n=1 version=1 rev=5"
    )]
    [InlineData(null, "Write 2-3 n=1 version=1, Write 4-5 n=2 version=2, Write 6-7 Unknown n=3, Write 8-9 Gone n=1")]
    [InlineData(null, "Write 2-900 n=1 version=1, Write 901-1002 Gone n=2")]
    public void Session_History_IsJudged(string? violation, string history) =>
        Assert.Equal(violation, SessionModel.Check(Parse("Grant 0-1, " + history))?.Title);

    [Theory]
    [InlineData("was granted twice", "Grant 0-1 rev=5", "Grant 2000-2001 rev=5")]
    [InlineData("came after a higher one", "Grant 0-1 rev=5", "Grant 2000-2001 rev=4")]
    [InlineData("overlapped another holder", "Grant 0-1 rev=5, Release 8-9 Unknown", "Grant 2-3 rev=7")]
    [InlineData("overlapped another holder", "Grant 0-1 rev=5, Renewal 500-501", "Grant 2-1400 rev=7")]
    [InlineData("overlapped another holder", "Grant 0-1 rev=5, Release 3000-3001", "Grant 2-2000 rev=7")]
    [InlineData(
        "overlapped another holder",
        "Grant 0-1 rev=5, Renewal 900-901",
        "Grant 2-9000 rev=6",
        "Grant 2-1500 rev=7"
    )]
    [InlineData(
        "wrote after a later holder",
        "Grant 0-1 rev=5, Write 2-3000 rev=9",
        "Grant 2-2000 rev=7, Write 2001-2002 rev=8"
    )]
    [InlineData(
        "wrote after a later holder",
        "Grant 0-1 rev=5, Write 2-3 Unknown",
        "Grant 2-2000 rev=7, Write 2001-2002 rev=8, Write 2003-2004 rev=10 oldToken=5 oldRev=9"
    )]
    [InlineData(
        null,
        "Grant 0-1 rev=5, Write 3-4 rev=8",
        "Grant 2-2000 rev=7, Write 2001-2002 rev=10 oldToken=5 oldRev=8"
    )]
    [InlineData("came back", "Grant 0-1 rev=5, Release 2-3, Write 4-5 rev=6")]
    [InlineData("ended early", "Grant 0-1 rev=5, Write 2-3 Gone")]
    [InlineData(
        null,
        "Grant 0-1 rev=5, Write 2-3000 rev=6",
        "Grant 2-1000 rev=7, Write 1001-1002 rev=8 oldToken=5 oldRev=6"
    )]
    [InlineData(null, "Grant 0-1 rev=5, Release 2-9 Unknown, Write 10-11 Gone", "Grant 0-3 rev=7")]
    [InlineData(null, "Grant 1-5000 rev=5, Write 5001-5002 Gone", "Grant 0-1001 rev=7")]
    public void Lock_History_IsJudged(string? violation, params string[] holds) =>
        Assert.Equal(violation, LockModel.Check(holds.Select(Parse)).SingleOrDefault()?.Title);

    private static Lifetime Parse(string history) =>
        new(1_000_000, [.. history.Split(", ").Select(request => CallOf(request.Split(' ', '-', '=')))]);

    private static CoordinationCall CallOf(string[] words)
    {
        int At(int index) => int.Parse(words[index]);
        int Named(string name) => words.Contains(name) ? At(Array.IndexOf(words, name) + 1) : 0;
        CallOutcome outcome = Enum.TryParse(words.ElementAtOrDefault(3), out CallOutcome told)
            ? told
            : CallOutcome.Done;
        return new CoordinationCall(
            Enum.Parse<CallKind>(words[0]),
            outcome,
            "n1",
            SentUs: At(1) * 1000,
            CompletedUs: At(2) * 1000
        )
        {
            Keys = Named("keys"),
            Sequence = Named("n"),
            Version = Named("version"),
            Revision = Named("rev"),
            Replaced = words.Contains("oldToken") ? (Named("oldToken"), Named("oldRev")) : null,
        };
    }
}

using System.Text;
using System.Text.Json.Nodes;
using RaftStore.Kv;
using RaftStore.Node;
using RaftStore.Server.Responses;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Errors;

namespace RaftStore.Services.Tests.Errors;

public sealed class OutcomeMapperTests
{
    [Theory]
    [InlineData(RefusalReason.NoLeader, "no-leader", 503)]
    [InlineData(RefusalReason.Overloaded, "overloaded", 503)]
    [InlineData(RefusalReason.LowOnMemory, "overloaded", 503)]
    [InlineData(RefusalReason.ShuttingDown, "shutting-down", 503)]
    [InlineData(RefusalReason.DiskFull, "disk-full", 507)]
    [InlineData(RefusalReason.Diverged, "diverged", 503)]
    [InlineData(RefusalReason.FilesLost, "not-caught-up", 503)]
    [InlineData(RefusalReason.TimedOut, "not-proposed", 503)]
    public void Write_NotApplied_SaysSo(RefusalReason reason, string name, int status)
    {
        Problem problem = OutcomeMapper.OfWrite(new ProposalOutcome(WriteCertainty.NotApplied, reason, default))!;

        Assert.Equal((name, status, "not-applied"), (problem.Type.Name, problem.Type.Status, OutcomeOf(problem)));
    }

    [Fact]
    public void Write_OutcomeUnknown_Is504()
    {
        foreach (RefusalReason reason in Enum.GetValues<RefusalReason>())
        {
            Problem problem = OutcomeMapper.OfWrite(new ProposalOutcome(WriteCertainty.Unknown, reason, default))!;
            Assert.Equal(("timeout", 504, "unknown"), (problem.Type.Name, problem.Type.Status, OutcomeOf(problem)));
        }
    }

    [Theory]
    [InlineData(KvStatus.ConditionFailed, "condition-failed", 412)]
    [InlineData(KvStatus.RangeTooLarge, "range-too-large", 413)]
    [InlineData(KvStatus.TooLarge, "value-too-large", 413)]
    [InlineData(KvStatus.QuotaReached, "quota-reached", 507)]
    public void Write_AppliedWithoutEffect_SaysWhy(KvStatus status, string name, int code)
    {
        Problem problem = OutcomeMapper.OfWrite(
            new ProposalOutcome(WriteCertainty.Applied, RefusalReason.None, new KvResult(status, 1, 0, 0, null))
        )!;

        Assert.Equal((name, code, "not-applied"), (problem.Type.Name, problem.Type.Status, OutcomeOf(problem)));
    }

    [Theory]
    [InlineData(KvStatus.Done)]
    [InlineData(KvStatus.ComparisonFailed)]
    public void Write_Done_HasNoProblem(KvStatus status) =>
        Assert.Null(
            OutcomeMapper.OfWrite(
                new ProposalOutcome(WriteCertainty.Applied, RefusalReason.None, new KvResult(status, 1, 1, 0, null))
            )
        );

    [Theory]
    [InlineData(RefusalReason.NoLeader, "no-leader")]
    [InlineData(RefusalReason.Overloaded, "overloaded")]
    [InlineData(RefusalReason.ShuttingDown, "shutting-down")]
    [InlineData(RefusalReason.Diverged, "diverged")]
    [InlineData(RefusalReason.TimedOut, "timeout")]
    public void Read_Refused_SaysWhyWithoutOutcome(RefusalReason reason, string name)
    {
        Problem problem = OutcomeMapper.OfRead(reason)!;

        Assert.Equal(name, problem.Type.Name);
        Assert.DoesNotContain(
            "outcome",
            Encoding.UTF8.GetString(ProblemWriter.Format(problem, leader: null, isWrite: false))
        );
    }

    [Fact]
    public void Problem_Formatted_HasAllFields()
    {
        JsonObject json = JsonNode
            .Parse(ProblemWriter.Format(new Problem(ProblemType.NoLeader, "a \"quote\" and ü"), "n2", isWrite: true))!
            .AsObject();

        Assert.Equal(["type", "title", "status", "detail", "leader", "outcome"], json.Select(member => member.Key));
        Assert.Equal(("a \"quote\" and ü", "n2"), ((string?)json["detail"], (string?)json["leader"]));
    }

    [Fact]
    public void ProblemTypes_All_HaveDistinctPlainNames()
    {
        Assert.Distinct(ProblemAssert.Types.Select(type => type.Name));
        Assert.All(ProblemAssert.Types, type => Assert.Matches("^[a-z-]+$", type.Name));
    }

    private static string? OutcomeOf(Problem problem) =>
        (string?)JsonNode.Parse(ProblemWriter.Format(problem, leader: null, isWrite: true))!["outcome"];
}

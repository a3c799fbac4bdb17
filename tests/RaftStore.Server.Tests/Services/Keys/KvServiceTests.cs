using System.Text;
using RaftStore.Cluster.Hosting;
using RaftStore.Kv;
using RaftStore.Kv.Commands;
using RaftStore.Server.Tests.Support;
using RaftStore.Services.Auth;
using RaftStore.Services.Errors;
using RaftStore.Services.Keys;

namespace RaftStore.Services.Tests.Keys;

/// <summary>What the service promises to every API, without HTTP in between.</summary>
public sealed class KvServiceTests(OneNode node) : IClassFixture<OneNode>
{
    private static readonly ServiceCallContext Call = new(default, RequiredPermission.Keys);

    private readonly KvService _store = node.Server.Service<KvService>();

    private long NowMs => node.Server.Service<LocalNode>().Clock.NowMs;

    [Fact]
    public async Task Write_ThenRead_SeesIt()
    {
        byte[] key = Encoding.UTF8.GetBytes(OneNode.Key());

        ChangeOutcome put = await _store.WriteAsync(Call, new PutCommand(key, "1"u8));
        ReadOutcome read = await _store.ReadAsync(Call, default);

        Assert.Equal((null, KvStatus.Done), (put.Problem, put.Result.Status));
        Assert.True(read.View!.TryGet(key, put.Result.Revision, out StoredItem item));
        Assert.Equal("1"u8.ToArray(), item.Value.ToArray());
        Assert.Equal(
            ProblemType.ConditionFailed,
            (await _store.WriteAsync(Call, new PutCommand(key, "2"u8, new KvCondition(KvConditionKind.NotExists, 0))))
                .Problem
                ?.Type
        );
    }

    [Fact]
    public async Task Write_EmptyOrTooLongKey_IsRefused()
    {
        byte[] tooLong = new byte[HardLimits.MaxKeyBytes + 1];

        Assert.Equal(ProblemType.InvalidKey, (await _store.WriteAsync(Call, new PutCommand([], "1"u8))).Problem?.Type);
        Assert.Equal(ProblemType.InvalidKey, (await _store.WriteAsync(Call, new DeleteCommand(tooLong))).Problem?.Type);
        Assert.Equal(
            ProblemType.InvalidKey,
            (await _store.WriteAsync(Call, new DeleteRangeCommand(KvRange.From(tooLong)))).Problem?.Type
        );
    }

    [Theory]
    [InlineData(OneNode.MaxValueBytes + 1)]
    [InlineData(HardLimits.MaxValueBytes + 1)]
    public async Task Write_ValueAboveTheLimit_IsRefused(int valueBytes)
    {
        ChangeOutcome outcome = await _store.WriteAsync(
            Call,
            new PutCommand(Encoding.UTF8.GetBytes(OneNode.Key()), new byte[valueBytes])
        );

        Assert.Equal(ProblemType.ValueTooLarge, outcome.Problem?.Type);
        Assert.Contains("valueBytesMax", outcome.Problem!.Detail);
    }

    [Fact]
    public async Task Call_DeadlinePassed_IsRefused()
    {
        ServiceCallContext late = Call with { DeadlineMs = NowMs - 1 };

        Assert.Equal(
            ProblemType.NotProposed,
            (await _store.WriteAsync(late, new DeleteCommand("late"u8))).Problem?.Type
        );
        Assert.Equal(ProblemType.Timeout, (await _store.ReadAsync(late, default)).Problem?.Type);
    }

    [Fact]
    public async Task Read_RevisionInTheFuture_TimesOutAtTheCallersDeadline()
    {
        ServiceCallContext brief = Call with { DeadlineMs = NowMs + 50 };

        ReadOutcome read = await _store.ReadAsync(
            brief,
            new ReadConstraints(IsStale: true, MinRevision: long.MaxValue)
        );

        Assert.Equal(ProblemType.Timeout, read.Problem?.Type);
        Assert.True(NowMs >= brief.DeadlineMs);
    }
}

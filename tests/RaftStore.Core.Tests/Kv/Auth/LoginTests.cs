using RaftStore.Kv.Commands;
using RaftStore.Kv.State;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tables;
using RaftStore.Kv.Tests.Support;

namespace RaftStore.Kv.Tests.Auth;

/// <summary>How many logins a user may have, and which one ends at that limit.</summary>
public sealed class LoginTests
{
    private const long Ada = 3,
        Eve = 4;
    private const long TtlMs = 8000;

    /// <summary>The limit for a single user at <see cref="QuotaBytes"/>.</summary>
    private const int Share = 2048;
    private const long QuotaBytes = 8 << 20;

    private KvStore _store = new(new KvState(new KvLimits { QuotaBytes = QuotaBytes }));
    private ulong _tokens;

    private LoginsView Logins => _store.Current.Table<LoginsView>();

    [Fact]
    public void Logins_ThousandsOfOneUser_AllLastAndSurviveASnapshot()
    {
        LogIn(Ada, Share);

        string hash = _store.Current.Hash;
        _store = SnapshotBytes.Reload(_store);

        Assert.Equal((Share, hash), (Logins.Count, _store.Current.Hash));
    }

    // Defect: use extends a login beyond the expiry of a new one, so the new ones ended each other.
    [Fact]
    public void Login_AtTheLimit_EndsTheLeastRecentlyUsedOne()
    {
        LoginSession[] old = LogIn(Ada, Share);
        Array.ForEach([.. old, old[0]], login =>
            Apply(LoginCommand.Extend(login with { ExpiresMs = TtlMs + (TtlMs / 8) }))
        );
        _store = SnapshotBytes.Reload(_store);

        LoginSession[] fresh = LogIn(Ada, 20);

        Assert.Equal(old[1..21], old.Concat(fresh).Where(login => !Logins.TryFind(login.Hash, out _)));
        Assert.Equal(new LoginEvictions(20, Ada, Share), Logins.Evictions);
    }

    [Theory]
    [InlineData(TtlMs, 2 * TtlMs)]
    [InlineData(TtlMs + 1, TtlMs + 1)]
    public void Extension_FromALateFollower_DoesNotReviveALogin(long nowMs, long expiresMs)
    {
        LoginSession login = LogIn(Ada, 1)[0];
        _store.ApplyNext(new SetClockCommand(nowMs).Encode().Span);

        Apply(LoginCommand.Extend(login with { ExpiresMs = 2 * TtlMs }));

        Assert.True(Logins.TryFind(login.Hash, out LoginSession stored));
        Assert.Equal(expiresMs, stored.ExpiresMs);
    }

    [Fact]
    public void Logins_FloodOfOneUser_EndNoneOfAnother()
    {
        LoginSession[] before = LogIn(Ada, 1100);
        LogIn(Eve, 3000);
        LoginSession[] after = LogIn(Ada, 100);

        Assert.All(before.Concat(after), login => Assert.True(Logins.TryFind(login.Hash, out _)));
        Assert.InRange(_store.Current.LiveBytes, 0, QuotaBytes / 8);
    }

    [Fact]
    public void Logins_StoreFull_StopAtTheGuaranteedCount()
    {
        for (int i = 0; i < 8; i++)
        {
            _store.Apply(
                _store.State.AppliedIndex + 1,
                0,
                PutCommand.Encode(Bytes.Numbered("k", i), new byte[(1 << 20) - 1000])
            );
        }

        LogIn(Ada, 1100);

        Assert.Equal(LoginTable.GuaranteedCount, Logins.Count);
    }

    [Fact]
    public void Logins_ManyExpireAtOnce_AreRemovedInSteps()
    {
        LogIn(Ada, 1500);

        LogIn(Eve, 1, nowMs: TtlMs + 1);
        Assert.Equal(501, Logins.Count);
        LogIn(Eve, 1, nowMs: TtlMs + 1);
        Assert.Equal(2, Logins.Count);
    }

    private LoginSession[] LogIn(long account, int count, long nowMs = 1)
    {
        LoginSession[] logins =
        [
            .. Enumerable.Range(0, count).Select(_ => new LoginSession(++_tokens, account, 0, nowMs + TtlMs)),
        ];
        Array.ForEach(logins, login => Apply(new LoginCommand(login, nowMs)));
        return logins;
    }

    private void Apply(LoginCommand command)
    {
        Assert.Equal(KvStatus.Done, _store.Apply(_store.State.AppliedIndex + 1, 0, command.Encode().Span).Status);
        _store.Publish();
    }
}

using RaftStore.Kv.Commands;
using RaftStore.Kv.History;
using RaftStore.Kv.Reads;
using RaftStore.Kv.Store;
using RaftStore.Kv.Tables;
using RaftStore.Kv.Tests.Properties;
using RaftStore.Kv.Tests.Support;

namespace RaftStore.Kv.Tests.History;

/// <summary>
/// Finds revisions by their time, after the leaders' clocks have been right or wrong in various ways.
/// </summary>
/// <remarks>A story is a list of words, and its times are in seconds:
/// <code>
/// leader+60   a new leader gives its clock, which is a minute ahead. It has just started, so it does not know how long
///             the store was idle
/// peer+60     the same, but the new leader has seen the idle time
/// step-60     the leader's clock steps, and is then a minute behind
/// wait60      a minute passes without an entry. Cluster time stands still if an election follows
/// put         three puts, each followed by ten seconds; "put?" if their times must be in doubt at the end
/// compact     compacts all but the last revision
/// bump        raises the revision, which compacts everything
/// </code>
/// </remarks>
public sealed class TimelineTests
{
    private const long StartMs = 1_700_000_000_000;
    private const long PutEveryMs = 10_000;

    /// <summary>The real time of each put, its revision, and whether the story wants it in doubt.</summary>
    private readonly List<(long TimeMs, long Revision, bool IsInDoubt)> _puts = [];
    private KvStore _store = new();
    private long _nowMs = StartMs;
    private long _lastEntryMs = StartMs;

    private KvView View => _store.Current;

    [Theory]
    [InlineData("leader+0 put leader+0 put")]
    [InlineData("leader+0 put wait86400 leader+0 put wait3600 put")]
    [InlineData("leader+0 put leader+0.9 put step+0 put")]
    [InlineData("leader+0 put step+3600 put? step+0 put")]
    [InlineData("leader+0 put step-3600 put? step+0 put")]
    [InlineData("leader+0 put step+15 put? step-15 put? step+0 put")]
    [InlineData("leader+0 put step+3600 step+0 put")]
    [InlineData("leader+0 put leader+3600 put? leader+0 put")]
    [InlineData("leader+0 put leader-3600 put? leader+0 put")]
    [InlineData("leader+0 put leader-3600 put? leader-3600 put? leader+0 put")]
    [InlineData("leader+0 put leader+3600 put? step+0 put leader+0 put")]
    [InlineData("leader+0 put step-3600 put? leader+0 put")]
    [InlineData("leader+0 put wait600 leader+3600 put? wait600 leader+0 put")]
    [InlineData("leader+0 put leader+3600 put? leader+0 put wait86400 leader+0 put")]
    [InlineData("leader+3600 put? step+0 put")]
    [InlineData("leader-3600 put? step+0 put")]
    [InlineData("leader+3600 put? wait600 leader+0 put")]
    [InlineData("leader+0 put wait86400 peer+0 put wait600 peer+0 wait600 peer+0 put")]
    [InlineData("leader+0 put wait3600 peer+600 put? wait3600 peer+0 put")]
    [InlineData("leader+0 put wait3600 peer-600 put? wait3600 peer+0 put")]
    [InlineData("leader+0 put wait600 peer-600 put? wait86400 peer+0 wait600 peer+0 put")]
    [InlineData("leader+0 put step+600 put? wait3600 peer+0 put")]
    [InlineData("leader+0 put step-600 put? wait3600 peer+0 put")]
    [InlineData("leader+0 put compact put leader+0 put")]
    [InlineData("leader+0 put step+3600 put? compact put? step+0 put")]
    [InlineData("leader+0 put wait600 leader+0 put compact put")]
    [InlineData("leader+0 put bump put leader+0 put")]
    [InlineData("leader+0 put leader+0 bump put")]
    public void RevisionsAt_AnyTimeOfAStory_IncludeTheTrueRevision(string story)
    {
        Tell(story);

        using KvReader reader = _store.OpenReader()!;
        Assert.All(_puts, put => Assert.Equal(put.IsInDoubt, View.IsTimeInDoubt(put.Revision)));
        long[] times =
        [
            StartMs - 60_000,
            _nowMs + 60_000,
            .. _puts.SelectMany(put => (long[])[put.TimeMs - 2000, put.TimeMs + 2000, put.TimeMs + 5000]),
        ];
        foreach (long timeMs in times)
        {
            (long first, long last) = reader.RevisionsAt(timeMs);
            long expected = RevisionAt(timeMs);
            string found = $"{first} to {last} at {timeMs - StartMs} ms, when the store was at {expected}";
            Assert.True(
                expected < View.CompactedRevision
                    ? first < View.CompactedRevision
                    : first <= expected && expected <= last,
                found
            );

            // A wrong clock may blur only the time since the last put before it, until the first put after it.
            bool isBlurred =
                _puts.FindLast(put => put.TimeMs <= timeMs).IsInDoubt
                || _puts.Find(put => put.TimeMs > timeMs).IsInDoubt;
            Assert.True(first == last || isBlurred, found);
        }
    }

    [Theory]
    [InlineData("leader+0 put leader-3600 put")]
    [InlineData("leader+0 put wait600 leader-3600 put")]
    [InlineData("leader+600 put wait3600 peer+0 put")]
    [InlineData("leader+0 put wait600 peer-3600 put")]
    [InlineData("leader+0 put wait86400 peer-3600 put")]
    [InlineData("leader+0 put wait86400 leader+0 put step-3600 put")]
    public void RevisionsAt_NewestClockMayStillBeBehind_IncludeTheTrueRevision(string story)
    {
        Tell(story);

        using KvReader reader = _store.OpenReader()!;
        Assert.All(_puts, put =>
            Assert.InRange(
                put.Revision,
                reader.RevisionsAt(put.TimeMs + 2000).First,
                reader.RevisionsAt(put.TimeMs + 2000).Last
            )
        );
    }

    [Fact]
    public void RevisionsAt_ClocksRight_AreExactToTheMillisecond()
    {
        Tell("leader+0 put wait60 leader+0 put");

        using KvReader reader = _store.OpenReader()!;
        Assert.All(_puts, put =>
            Assert.Equal(
                ((put.Revision - 1, put.Revision - 1), (put.Revision, put.Revision), put.TimeMs),
                (reader.RevisionsAt(put.TimeMs - 1), reader.RevisionsAt(put.TimeMs), reader.TimeAfter(put.Revision - 1))
            )
        );
    }

    [Fact]
    public void RevisionsAt_BeforeTheUpgrade_AreAllRevisionsWithoutATime()
    {
        Tell("put");
        using (KvReader early = _store.OpenReader()!)
        {
            Assert.Equal(((1, 4), null), (early.RevisionsAt(_nowMs), View.FirstDatedRevision()));
        }

        Tell("leader+0 put");

        using KvReader reader = _store.OpenReader()!;
        Assert.Equal(
            ((1, 4), (5, 5), 5),
            (reader.RevisionsAt(_puts[1].TimeMs), reader.RevisionsAt(_puts[3].TimeMs), View.FirstDatedRevision())
        );
    }

    [Fact]
    public void RevisionsAt_PeriodIsForgotten_IncludeItsRevisions()
    {
        Tell(string.Join(' ', Enumerable.Repeat("leader+0 put", ClockHistory.MaxPeriods + 1)));

        using KvReader reader = _store.OpenReader()!;
        Assert.Equal(((1, 4), (5, 5)), (reader.RevisionsAt(_puts[1].TimeMs), reader.RevisionsAt(_puts[3].TimeMs)));
    }

    /// <summary>The newest revision that has the keys and values of a time.</summary>
    private long RevisionAt(long timeMs) =>
        _puts.FindIndex(put => put.TimeMs > timeMs) is >= 0 and int next ? _puts[next].Revision - 1 : View.Revision;

    /// <summary>Plays a story, and restarts the store from a snapshot.</summary>
    private void Tell(string story)
    {
        foreach (string word in story.Split(' '))
        {
            string verb = string.Concat(word.TakeWhile(char.IsAsciiLetter));
            long amountMs = double.TryParse(word.AsSpan(verb.Length), out double seconds) ? (long)(seconds * 1000) : 0;
            long? idleMs =
                verb == "leader" ? 0
                : verb == "peer" ? _nowMs - _lastEntryMs
                : null;
            _lastEntryMs = idleMs is null ? _lastEntryMs : _nowMs;
            switch (verb)
            {
                case "leader" or "peer" or "step":
                    Apply(new SetClockCommand(_nowMs + amountMs, idleMs).Encode());
                    _nowMs += PutEveryMs;
                    break;
                case "wait":
                    _nowMs += amountMs;
                    break;
                case "put":
                    PutThree(isInDoubt: word.EndsWith('?'));
                    break;
                default:
                    Apply(
                        verb == "bump"
                            ? new BumpRevisionCommand(1000).Encode()
                            : CompactCommand.Encode(View.Revision - 1)
                    );
                    break;
            }
        }

        _store = SnapshotBytes.Load(SnapshotBytes.Write(View));
    }

    private void PutThree(bool isInDoubt)
    {
        for (int i = 0; i < 3; i++, _nowMs += PutEveryMs)
        {
            Apply(PutCommand.Encode("key"u8, "value"u8));
            _puts.Add((_nowMs, View.Revision, isInDoubt));
        }

        // Leases and the like keep cluster time going until shortly before an election.
        Apply(default);
    }

    private void Apply(ReadOnlyMemory<byte> command)
    {
        Assert.Equal(KvStatus.Done, new Step(command.ToArray(), _nowMs - _lastEntryMs).ApplyTo(_store).Status);
        _lastEntryMs = _nowMs;
    }
}

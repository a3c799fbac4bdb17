using System.Globalization;
using RaftStore.Daemon;

namespace RaftStore.Server.Tests.Hosting;

/// <summary>They run alone, because other tests start nodes, which change the policy of the whole process.</summary>
[CollectionDefinition(Name, DisableParallelization = true)]
[Collection(Name)]
public sealed class ProcessTuningTests
{
    private const string Name = "Thread scheduling";

    private const int OtherPolicy = 0;
    private const int BatchPolicy = 3;

    [Theory]
    [InlineData(64, true)]
    [InlineData(1, false)]
    public void IsBatch_OnlyWithManyClients(int clients, bool expected)
    {
        ProcessTuning tuning = new();
        Sample(tuning, clients);
        Assert.Equal(expected, tuning.IsBatch);

        // The test's own threads get theirs back.
        Sample(tuning, 0);
        Assert.False(tuning.IsBatch);
    }

    [Fact]
    public void IsBatch_ALittleLessLoad_Stays()
    {
        ProcessTuning tuning = new();
        Sample(tuning, 64);

        Sample(tuning, 3);

        Assert.True(tuning.IsBatch);
        Sample(tuning, 0);
    }

    // The tests may have been started with a policy of their own, and that one must stay.
    [Fact]
    public void OnLoadSampled_ProcessWithItsOwnPolicy_LeavesIt()
    {
        if (!OperatingSystem.IsLinux())
        {
            return;
        }

        int before = Policy();
        ProcessTuning tuning = new();

        Sample(tuning, 64);
        int underLoad = Policy();
        Sample(tuning, 0);

        Assert.Equal(before == OtherPolicy ? BatchPolicy : before, underLoad);
        Assert.Equal(before, Policy());
    }

    // Field 41, "policy" (man 5 proc).
    private static int Policy()
        => int.Parse(File.ReadAllText("/proc/thread-self/stat").Split(')')[^1].Split(' ')[39], CultureInfo.InvariantCulture);

    private static void Sample(ProcessTuning tuning, int clients)
    {
        for (int i = 0; i < 20; i++)
        {
            tuning.OnLoadSampled(clients);
        }
    }
}

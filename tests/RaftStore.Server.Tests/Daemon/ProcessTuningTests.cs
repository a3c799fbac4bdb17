namespace RaftStore.Daemon.Tests;

/// <summary>They run alone, because other tests start nodes, which change the policy of the whole process.</summary>
[CollectionDefinition(Name, DisableParallelization = true)]
[Collection(Name)]
public sealed class ProcessTuningTests
{
    private const string Name = "Thread scheduling";

    private const int OtherPolicy = 0;
    private const int BatchPolicy = 3;

    public ProcessTuningTests() => Requires.Linux("it reads Linux's scheduling policy");

    // Defect: the average of four steady clients never reached the threshold of four.
    [Theory]
    [InlineData(64, true)]
    [InlineData(4, true)]
    [InlineData(3, false)]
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

    // Two is a lone client while a watch is open.
    [Theory]
    [InlineData(3, true)]
    [InlineData(2, false)]
    public void IsBatch_LessLoad_StaysDownToThreeClients(int clients, bool expected)
    {
        ProcessTuning tuning = new();
        Sample(tuning, 64);

        Sample(tuning, clients);

        Assert.Equal(expected, tuning.IsBatch);
        Sample(tuning, 0);
    }

    [Fact]
    public void IsBatch_OneBurstOfALoneClient_StaysOff()
    {
        ProcessTuning tuning = new();
        Sample(tuning, 1);

        tuning.OnLoadSampled(1000);

        Assert.False(tuning.IsBatch);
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
    private static int Policy() => int.Parse(File.ReadAllText("/proc/thread-self/stat").Split(')')[^1].Split(' ')[39]);

    private static void Sample(ProcessTuning tuning, int clients)
    {
        for (int i = 0; i < 20; i++)
        {
            tuning.OnLoadSampled(clients);
        }
    }
}

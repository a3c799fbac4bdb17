namespace RaftStore.Orleans.Tests.Silos;

public interface ICounterGrain : IGrainWithIntegerKey
{
    /// <summary>
    /// Starts a reminder if this activation is on the given silo. Otherwise it deactivates, and returns false.
    /// </summary>
    Task<bool> StartAsync(SiloAddress host);

    /// <summary>Counts an increment, and returns the new count.</summary>
    Task<int> IncrementAsync(int id);

    /// <summary>Reads the state from the store.</summary>
    Task<Counter> ReadAsync();

    Task WriteOversizedAsync();
}

[GenerateSerializer]
public sealed class Counter
{
    /// <summary>The id of every increment, so that a lost or doubled one can be found.</summary>
    [Id(0)]
    public List<int> Increments { get; set; } = [];

    /// <summary>The name of the silo that last fired the reminder.</summary>
    [Id(1)]
    public string? RemindedBy { get; set; }
}

/// <summary>As naive as an application's grain: it neither retries nor recognizes a repeated increment.</summary>
public sealed class CounterGrain([PersistentState("counter")] IPersistentState<Counter> counter, ILocalSiloDetails silo)
    : Grain,
        ICounterGrain,
        IRemindable
{
    public async Task<bool> StartAsync(SiloAddress host)
    {
        if (!host.Equals(silo.SiloAddress))
        {
            DeactivateOnIdle();
            return false;
        }

        await this.RegisterOrUpdateReminder("tick", TimeSpan.Zero, TimeSpan.FromSeconds(1));
        return true;
    }

    public async Task<int> IncrementAsync(int id)
    {
        counter.State.Increments.Add(id);
        await counter.WriteStateAsync();
        return counter.State.Increments.Count;
    }

    public async Task<Counter> ReadAsync()
    {
        await counter.ReadStateAsync();
        return counter.State;
    }

    public Task WriteOversizedAsync()
    {
        counter.State.RemindedBy = new string('x', 2 << 20);
        return counter.WriteStateAsync();
    }

    public Task ReceiveReminder(string reminderName, TickStatus status)
    {
        counter.State.RemindedBy = (string?)RequestContext.Get(TestSilo.SenderKey);
        return counter.WriteStateAsync();
    }
}

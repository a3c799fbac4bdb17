using RaftStore.Orleans.Tests.Contracts;

namespace RaftStore.Orleans.Tests;

public sealed class RaftStoreReminderTableTests(Stores stores) : ReminderTableContract
{
    [Fact]
    public async Task Keys_OneReminder_HaveTheGoldenForm()
    {
        await UpsertAsync(await OpenAsync(), Alice, "wake/up");

        Assert.Equal(
            """{"grainType":"dXNlcg==","grainKey":"YWxpY2U=","name":"wake/up","startAt":"2026-01-01T12:00:00.1234567Z","period":"00:01:00.0000001"}""",
            await stores.ForSilos.GetStringAsync(
                $"orleans/reminders/{ServiceId}/{Alice.GetUniformHashCode():x8}/user/alice/wake%2Fup"
            )
        );
    }

    protected override Task<Action<ISiloBuilder>> SiloAsync() =>
        Task.FromResult<Action<ISiloBuilder>>(silo =>
            silo.UseRaftStoreReminderService().Services.AddSingleton(stores.ForSilos)
        );
}

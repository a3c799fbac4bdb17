using RaftStore.Kv.Mvcc;

namespace RaftStore.Kv.Tests.Mvcc;

public sealed class StoreLockTests
{
    [Fact]
    public async Task Readers_RacingWithTheWriter_NeverSeeAChange()
    {
        StoreLock storeLock = new();
        int changes = 0;
        Task reading = Task.WhenAll(
            Enumerable
                .Range(0, 3)
                .Select(_ =>
                    Task.Run(() =>
                    {
                        for (int i = 0; i < 20_000; i++)
                        {
                            using StoreLock.LockScope scope = storeLock.Read();
                            int before = Volatile.Read(ref changes);
                            Thread.SpinWait(20);
                            Assert.Equal(before, Volatile.Read(ref changes));
                        }
                    })
                )
        );

        while (!reading.IsCompleted)
        {
            Thread.SpinWait(changes % 200);
            using StoreLock.LockScope scope = storeLock.Write();
            changes++;
        }

        await reading;
    }
}

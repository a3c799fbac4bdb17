namespace RaftStore.TestKit;

/// <summary>Starts a number of tasks at once, and waits for all. Each gets its number, counted from 0.</summary>
public static class Concurrently
{
    public static Task RunAsync(int count, Func<int, Task> start) =>
        Task.WhenAll(Enumerable.Range(0, count).Select(start));

    public static Task<T[]> RunAsync<T>(int count, Func<int, Task<T>> start) =>
        Task.WhenAll(Enumerable.Range(0, count).Select(start));
}

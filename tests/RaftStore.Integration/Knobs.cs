namespace RaftStore.Integration;

/// <summary>The environment variables that choose a suite's seed and length.</summary>
internal static class Knobs
{
    public static int Seed => Number("SEED") ?? Random.Shared.Next(1_000_000);

    public static int? Number(string name) =>
        Environment.GetEnvironmentVariable(name) is { } text ? int.Parse(text) : null;
}

namespace RaftStore.EndToEnd.Tests.Harness;

/// <summary>Tests that fill memory or disk on purpose, and so run alone.</summary>
[CollectionDefinition(Name, DisableParallelization = true)]
public sealed class ExclusiveCollection
{
    public const string Name = "Exclusive";
}

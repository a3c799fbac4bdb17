namespace RaftStore.Conventions.Tests.Scanning;

/// <summary>Fails with every violation of a rule, one per line.</summary>
internal static class Rule
{
    public static void AssertNone(IEnumerable<string> violations)
    {
        string[] found = [.. violations];
        Assert.True(found.Length == 0, $"{found.Length} found:\n{string.Join('\n', found.Take(100))}");
    }
}

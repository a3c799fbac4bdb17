namespace RaftStore.Conventions.Tests;

/// <summary>
/// The suite Upgrade builds its next version with a patch. That suite runs rarely, so this test notices when the
/// sources move away from it.
/// </summary>
public sealed class NextVersionTests
{
    [Fact]
    public void Patch_EveryHunk_MatchesItsFile()
    {
        string[] files = Repository.Read("tests/RaftStore.Integration/Upgrade/next-version.patch").Split("\n--- a/")[
            1..
        ];

        Assert.NotEmpty(files);
        foreach (string file in files)
        {
            string source = Repository.Read(file.Split('\n')[0]);
            foreach (string hunk in file.Split("\n@@")[1..])
            {
                IEnumerable<string> before = hunk.Split('\n')[1..]
                    .Where(line => line is [' ' or '-', ..])
                    .Select(line => line[1..]);
                Assert.Contains(string.Join('\n', before), source);
            }
        }
    }
}

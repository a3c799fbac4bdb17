using System.Text.RegularExpressions;
using RaftStore.Mutants;

namespace RaftStore.Conventions.Tests.Mutants;

public sealed class MutantListTests
{
    private const string Sample = """
        For the reader.

        = off-by-one
        A counter
        began at one.
        scenario: leases
        @@ src/A/One.cs
        -int count = 0;
        +int count = Mutant.IsOn("off-by-one") ? 1 : 0;

        = lost-line
        A line was lost.
        test: A.Tests Line_Lost_IsMissed
        @@ src/A/One.cs
         Begin();
        -End();
        +if (!Mutant.IsOn("lost-line"))
        +    End();
        """;

    private const string Source = "int count = 0;\nBegin();\nEnd();\nint count = 0; // another line\n";

    [Fact]
    public void Parse_Sample_ReturnsMutants()
    {
        IReadOnlyList<KnownMutant> mutants = MutantList.Parse(Sample, "sample");

        Assert.Equal(["off-by-one", "lost-line"], mutants.Select(mutant => mutant.Name));
        Assert.Equal("A counter began at one.", mutants[0].Incident);
        Assert.Equal("leases", mutants[0].Scenario);
        Assert.Null(mutants[0].Test);
        Assert.Equal(new NamedTest("A.Tests", "Line_Lost_IsMissed"), mutants[1].Test);
        Assert.Equal(
            new Edit("src/A/One.cs", "Begin();\nEnd();", "Begin();\nif (!Mutant.IsOn(\"lost-line\"))\n    End();"),
            Assert.Single(mutants[1].Edits)
        );
    }

    [Theory]
    [InlineData("= Big\nIt was.\n@@ a.cs\n-a\n+Mutant.IsOn(\"Big\")", "a name")]
    [InlineData("= small\n@@ a.cs\n-a\n+Mutant.IsOn(\"small\")", "a sentence")]
    [InlineData("= small\nIt was.\n", "a change")]
    [InlineData("= small\nIt was.\n@@ a.cs\n-a\n+b", "Mutant.IsOn(\"small\")")]
    [InlineData("= small\nIt was.\n@@ a.cs\n-a\nnothing\n", "'nothing' is not part")]
    public void Parse_IncompleteMutant_IsRefusedByName(string list, string named)
    {
        FormatException refusal = Assert.Throws<FormatException>(() => MutantList.Parse(list, "sample"));

        Assert.Contains(named, refusal.Message);
    }

    [Fact]
    public void Weave_Sample_ChangesOnlyWholeLines()
    {
        string woven = Weaver.Weave("src/A/One.cs", Source, MutantList.Parse(Sample, "sample"));

        Assert.Equal(
            "int count = Mutant.IsOn(\"off-by-one\") ? 1 : 0;\nBegin();\nif (!Mutant.IsOn(\"lost-line\"))\n    End();\nint count = 0; // another line\n",
            woven
        );
    }

    [Theory]
    [InlineData("", "0 times")]
    [InlineData("int count = 0;\nBegin();\nEnd();\nint count = 0;\n", "2 times")]
    public void Weave_OriginalNotFoundOnce_IsRefused(string source, string named)
    {
        FormatException refusal = Assert.Throws<FormatException>(() =>
            Weaver.Weave("src/A/One.cs", source, MutantList.Parse(Sample, "sample"))
        );

        Assert.Contains(named, refusal.Message);
    }

    [Fact]
    public void Weave_TwoMutantsOfSameLines_AreRefused()
    {
        string list = Sample + "\n\n= third\nIt was.\n@@ src/A/One.cs\n-Begin();\n+Mutant.IsOn(\"third\");";

        FormatException refusal = Assert.Throws<FormatException>(() =>
            Weaver.Weave("src/A/One.cs", Source, MutantList.Parse(list, "sample"))
        );

        Assert.Contains("change the same lines", refusal.Message);
    }

    [Fact]
    public void Lists_EveryOriginal_OccursOnceInItsFile()
    {
        IReadOnlyList<KnownMutant> mutants = MutantList.ReadAll(Repository.Root);

        foreach (string path in mutants.SelectMany(mutant => mutant.Edits).Select(edit => edit.Path).Distinct())
        {
            string source = File.ReadAllText(Path.Combine(Repository.Root, path));
            string woven = Weaver.Weave(path, source, mutants);
            Assert.StartsWith("src/", path);
            Assert.NotEqual(source, woven);
        }
    }

    [Fact]
    public void Lists_EveryNamedTest_Exists()
    {
        foreach (
            NamedTest test in MutantList.ReadAll(Repository.Root).Select(mutant => mutant.Test).OfType<NamedTest>()
        )
        {
            string[] sources = Directory.GetFiles(
                Path.Combine(Repository.Root, "tests", test.Project),
                "*.cs",
                SearchOption.AllDirectories
            );
            Assert.Contains(sources, source => Regex.IsMatch(File.ReadAllText(source), $@"\b{test.Name}\("));
        }
    }
}

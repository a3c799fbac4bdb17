namespace RaftStore.Mutants;

/// <summary>A known bug that can be woven into the product's sources.</summary>
/// <param name="Name">The name that switches it on.</param>
/// <param name="Incident">What happened in the system that had this bug.</param>
/// <param name="Edits">What it changes. The changed code asks at run time whether the mutant is on.</param>
/// <param name="Test">The test that must notice it; null if the simulator must.</param>
/// <param name="Scenario">The scenario of the simulator that must notice it, unless a test must.</param>
public sealed record KnownMutant(
    string Name,
    string Incident,
    IReadOnlyList<Edit> Edits,
    NamedTest? Test,
    string Scenario
);

/// <summary>Whole lines of a source file, and their replacement.</summary>
/// <param name="Path">The file, from the repository's root, with forward slashes.</param>
/// <param name="Original">The original lines, which occur exactly once.</param>
/// <param name="Replacement">The lines that replace them.</param>
public sealed record Edit(string Path, string Original, string Replacement);

/// <summary>A test of the ordinary suite.</summary>
/// <param name="Project">Its project, under <c>tests</c>.</param>
/// <param name="Name">Its name, or the end of its full name.</param>
public sealed record NamedTest(string Project, string Name);

namespace RaftStore.Mutants;

/// <summary>The result of running one mutant.</summary>
/// <param name="Mutant">The mutant.</param>
/// <param name="IsKilled">Whether something noticed it.</param>
/// <param name="Seed">The seed that noticed it; 0 if a test did, or nothing.</param>
/// <param name="What">What was noticed, in one line.</param>
public sealed record MutantResult(KnownMutant Mutant, bool IsKilled, ulong Seed, string What);

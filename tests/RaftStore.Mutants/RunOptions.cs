using System.Globalization;

namespace RaftStore.Mutants;

/// <summary>The options of a run.</summary>
/// <param name="Mutants">The mutants to run.</param>
/// <param name="Within">Maximum number of seeds to try for each.</param>
/// <param name="Record">Whether to write the seed that noticed into the lists, if it is not the recorded one.</param>
public sealed record RunOptions(IReadOnlyList<KnownMutant> Mutants, ulong Within, bool Record)
{
    /// <summary>The simulator must notice every mutant within this many seeds.</summary>
    public const ulong DefaultWithin = 200;

    /// <summary>Reads a command line; null if it is not valid.</summary>
    public static RunOptions? TryParse(IReadOnlyList<string> words, IReadOnlyList<KnownMutant> all)
    {
        RunOptions options = new(all, DefaultWithin, Record: false);
        List<KnownMutant> named = [];
        for (int i = 0; i < words.Count; i++)
        {
            switch (words[i])
            {
                case "--record":
                    options = options with { Record = true };
                    break;
                case "--within"
                    when i + 1 < words.Count
                        && ulong.TryParse(
                            words[i + 1],
                            NumberStyles.None,
                            CultureInfo.InvariantCulture,
                            out ulong within
                        )
                        && within > 0:
                    options = options with { Within = within };
                    i++;
                    break;
                default:
                    if (all.FirstOrDefault(mutant => mutant.Name == words[i]) is not { } mutant)
                    {
                        return null;
                    }

                    named.Add(mutant);
                    break;
            }
        }

        return named.Count == 0 ? options : options with { Mutants = named };
    }
}

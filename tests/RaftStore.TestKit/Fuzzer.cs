using System.Globalization;
using System.Runtime.CompilerServices;
using System.Text;

namespace RaftStore.TestKit;

/// <summary>
/// Feeds a decoder with modified samples, from a seed. Inputs that reach new code are kept and modified further. A
/// decoder may refuse an input only in the documented way, and must not use memory out of proportion to the input.
/// </summary>
/// <remarks>
/// The decoder's result, without its numbers, tells whether code is new: each refusal message stands for one path
/// through the code. FUZZ_INPUTS sets the number of inputs per decoder. A normal run uses <see cref="OrdinaryInputs"/>,
/// always the same ones. It starts with the samples and the stored corpus from earlier, longer runs.
/// </remarks>
public sealed class Fuzzer
{
    /// <summary>The number of inputs in a normal run.</summary>
    public const int OrdinaryInputs = 20_000;

    private const int MaxCorpus = 2_000;
    private const int MaxLength = 64 << 10;
    private static readonly byte[][] Extremes =
    [
        [0],
        [0xFF],
        [0x7F],
        [0x80],
        [0, 0, 0, 0],
        [0xFF, 0xFF, 0xFF, 0xFF],
        [0xFF, 0xFF, 0xFF, 0x7F],
        [0, 0, 0, 0x80],
        [0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0x7F],
        [0, 0, 0, 0, 0, 0, 0, 0x80],
    ];

    private readonly Random _random;
    private readonly IReadOnlyList<byte[]> _samples;
    private readonly List<byte[]> _corpus = [];
    private readonly SortedDictionary<string, int> _paths = new(StringComparer.Ordinal);
    private readonly HashSet<string> _pathsOfSamples = [];
    private readonly Func<byte[], string> _decode;
    private readonly StoredCorpus _stored;

    private Fuzzer(int seed, IEnumerable<byte[]> samples, Func<byte[], string> decode, StoredCorpus stored)
    {
        _random = new Random(seed);
        _samples = [.. samples];
        _decode = decode;
        _stored = stored;
    }

    /// <summary>
    /// Corrects checksums and lengths after a modification, to reach the code behind them. Half of the inputs are
    /// treated like this.
    /// </summary>
    public Func<byte[], byte[]>? Reseal { get; init; }

    /// <summary>
    /// Bytes that the decoder may allocate for an input, in addition to <see cref="AllocatedBytesPerByte"/> for each of
    /// its bytes.
    /// </summary>
    public long MaxAllocatedBytes { get; init; } = 64 << 10;

    /// <inheritdoc cref="MaxAllocatedBytes"/>
    public long AllocatedBytesPerByte { get; init; } = 64;

    /// <summary>The number of inputs in a normal run.</summary>
    public int Inputs { get; init; } = OrdinaryInputs;

    /// <summary>Creates a fuzzer.</summary>
    /// <param name="seed">Decides all random choices.</param>
    /// <param name="samples">The first inputs, of which at least one is valid.</param>
    /// <param name="decode">Decodes an input and describes the result. Any exception is a defect.</param>
    /// <param name="reseal">See <see cref="Reseal"/>.</param>
    /// <param name="inputs">See <see cref="Inputs"/>.</param>
    /// <param name="maxAllocatedBytes">See <see cref="MaxAllocatedBytes"/>.</param>
    /// <param name="test">
    /// The name of the test. The part before its first underscore, together with the seed, names the stored corpus.
    /// </param>
    public static Fuzzer Of(
        int seed,
        IEnumerable<byte[]> samples,
        Func<byte[], string> decode,
        Func<byte[], byte[]>? reseal = null,
        int inputs = OrdinaryInputs,
        long maxAllocatedBytes = 64 << 10,
        [CallerMemberName] string test = ""
    ) =>
        new(seed, samples, decode, StoredCorpus.Load($"{test.Split('_')[0]}-{seed}"))
        {
            Reseal = reseal,
            Inputs = inputs,
            MaxAllocatedBytes = maxAllocatedBytes,
        };

    /// <summary>Runs, and fails at the first input that the decoder cannot handle.</summary>
    /// <returns>How often the decoder reached each path.</returns>
    /// <param name="minPaths">
    /// How many different results the inputs must reach. With fewer, the decoder's first check has refused nearly all.
    /// </param>
    public IReadOnlyDictionary<string, int> Run(int minPaths = 1)
    {
        // The first pass is a warm-up, because one-time allocations are not an input's fault.
        foreach (byte[] sample in _samples)
        {
            Try(sample, measures: false);
            Try(sample, measures: true);
        }

        _pathsOfSamples.UnionWith(_paths.Keys);
        foreach (byte[] stored in _stored.Inputs)
        {
            TryAndKeep(stored);
        }

        _corpus.AddRange(_samples);
        _corpus.AddRange(_stored.Inputs);
        int count = int.TryParse(
            Environment.GetEnvironmentVariable("FUZZ_INPUTS"),
            NumberStyles.None,
            CultureInfo.InvariantCulture,
            out int wanted
        )
            ? wanted
            : Inputs;
        for (int number = 0; number < count; number++)
        {
            byte[] input = Mutate(_corpus[_random.Next(_corpus.Count)]);
            if (Reseal is not null && _random.Next(2) == 0)
            {
                input = Reseal(input);
            }

            if (TryAndKeep(input) && _corpus.Count < MaxCorpus)
            {
                _corpus.Add(input);
            }
        }

        _stored.Save();
        Assert.True(_paths.Count >= minPaths, string.Join('\n', _paths));
        return _paths;
    }

    /// <returns>True if it reached a new path.</returns>
    private bool TryAndKeep(byte[] input)
    {
        (string path, bool isNew) = Try(input, measures: true);
        if (!_pathsOfSamples.Contains(path))
        {
            _stored.Keep(path, input);
        }

        return isNew;
    }

    /// <returns>The path it reached, and whether that path is new.</returns>
    private (string Path, bool IsNew) Try(byte[] input, bool measures)
    {
        string result;
        long before = GC.GetAllocatedBytesForCurrentThread();
        try
        {
            result = _decode(input);
        }
        catch (Exception defect)
        {
            throw new Xunit.Sdk.XunitException(
                $"{defect.GetType().Name}: {defect.Message}\non the {input.Length} bytes "
                    + $"{Convert.ToHexString(input.AsSpan(0, Math.Min(input.Length, 4096)))}\n{defect.StackTrace}"
            );
        }

        long allocated = GC.GetAllocatedBytesForCurrentThread() - before;
        long limit = MaxAllocatedBytes + (AllocatedBytesPerByte * input.Length);
        if (measures && allocated > limit)
        {
            // The runtime may have just allocated a one-time table; a truly expensive input is expensive again.
            before = GC.GetAllocatedBytesForCurrentThread();
            _decode(input);
            allocated = GC.GetAllocatedBytesForCurrentThread() - before;
            Assert.True(
                allocated <= limit,
                $"{allocated} bytes allocated, above {limit}, for the {input.Length} bytes "
                    + $"{Convert.ToHexString(input.AsSpan(0, Math.Min(input.Length, 4096)))}"
            );
        }

        string path = WithoutNumbers(result);
        bool isNew = _paths.TryAdd(path, 0);
        _paths[path]++;
        return (path, isNew);
    }

    /// <summary>
    /// The result without its numbers, and without the text between the first and the last quotation mark. Both come
    /// from the input, and quoted text may itself contain quotation marks. Results separated by bars are treated one by
    /// one.
    /// </summary>
    private static string WithoutNumbers(string result)
    {
        StringBuilder path = new(result.Length);
        foreach (string part in result.Split(" | "))
        {
            int first = part.IndexOf('\'');
            int last = part.LastIndexOf('\'');
            for (int i = 0; i < part.Length; i++)
            {
                bool isQuoted = first >= 0 && i >= first && i <= last;
                if (
                    !isQuoted
                    && part[i] is not '-'
                    && !char.IsAsciiHexDigitLower(part[i])
                    && !char.IsAsciiDigit(part[i])
                )
                {
                    path.Append(part[i]);
                }
            }

            path.Append('|');
        }

        return path.ToString();
    }

    private byte[] Mutate(byte[] original)
    {
        byte[] input = [.. original];
        for (int changes = 1 + _random.Next(4); changes > 0; changes--)
        {
            input = MutateOnce(input);
        }

        return input;
    }

    /// <summary>May modify <paramref name="input"/> itself.</summary>
    private byte[] MutateOnce(byte[] input)
    {
        int offset = _random.Next(input.Length + 1);
        switch (_random.Next(9))
        {
            case 0 or 1 when offset < input.Length:
                input[offset] ^= (byte)(1 << _random.Next(8));
                return input;
            case 2 when offset < input.Length:
                input[offset] = (byte)_random.Next(256);
                return input;
            case 3 or 4:
                // Lengths, indexes and terms are the sensitive parts.
                byte[] extreme = Extremes[_random.Next(Extremes.Length)];
                extreme.AsSpan(0, Math.Min(extreme.Length, input.Length - offset)).CopyTo(input.AsSpan(offset));
                return input;
            case 5:
                return input[..offset];
            case 6 when input.Length < MaxLength:
                byte[] more = new byte[1 + _random.Next(16)];
                _random.NextBytes(more);
                return [.. input[..offset], .. more, .. input[offset..]];
            case 7:
                int end = Math.Min(input.Length, offset + 1 + _random.Next(16));
                return [.. input[..offset], .. input[end..]];
            case 8:
                byte[] other = _corpus[_random.Next(_corpus.Count)];
                int from = _random.Next(other.Length + 1);
                return input.Length + other.Length > MaxLength ? input : [.. input[..offset], .. other[from..]];
            default:
                return input;
        }
    }
}

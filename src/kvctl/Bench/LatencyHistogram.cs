using System.Numerics;

namespace RaftStore.Kvctl.Bench;

/// <summary>
/// Counts latencies in logarithmic buckets. A percentile is at most 1/128 (0.8 %) too high. The histogram takes 37 KiB.
/// </summary>
/// <remarks>
/// As in HdrHistogram, each power of two is divided into 128 equal sub-buckets: a value's bucket is chosen by its eight
/// highest significant bits. Not thread-safe.
/// </remarks>
internal sealed class LatencyHistogram
{
    private const int SubBucketBits = 7;
    private const int SubBuckets = 1 << SubBucketBits;

    /// <summary>
    /// 2^42 ns is 73 minutes, longer than any request may take. Longer latencies are clamped to 2^42 ns.
    /// </summary>
    private const int MaxValueBits = 42;

    private readonly long[] _counts = new long[(MaxValueBits - SubBucketBits + 1) * SubBuckets];

    /// <summary>The number of values.</summary>
    public long Count { get; private set; }

    /// <summary>The exact largest value; 0 if the histogram is empty.</summary>
    public long Max { get; private set; }

    /// <summary>Records a value in nanoseconds.</summary>
    public void Record(long nanoseconds)
    {
        long value = Math.Clamp(nanoseconds, 0, (1L << MaxValueBits) - 1);
        _counts[IndexOf(value)]++;
        Count++;
        Max = Math.Max(Max, value);
    }

    /// <summary>Adds the values of another histogram.</summary>
    public void Add(LatencyHistogram other)
    {
        for (int i = 0; i < _counts.Length; i++)
        {
            _counts[i] += other._counts[i];
        }

        Count += other.Count;
        Max = Math.Max(Max, other.Max);
    }

    /// <summary>The value at the percentile <paramref name="percent"/>; 0 if the histogram is empty.</summary>
    public long Percentile(double percent)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(percent);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(percent, 100);
        long rank = Math.Clamp((long)Math.Ceiling(Count * (percent / 100)), 1, Math.Max(1, Count));
        long seen = 0;
        for (int i = 0; i < _counts.Length; i++)
        {
            seen += _counts[i];
            if (seen >= rank)
            {
                return Math.Min(UpperEdge(i), Max);
            }
        }

        return Max;
    }

    private static int IndexOf(long value)
    {
        int highestBit = BitOperations.Log2((ulong)value);
        int shift = Math.Max(0, highestBit - SubBucketBits);
        return (shift << SubBucketBits) + (int)(value >> shift);
    }

    /// <summary>The largest value that falls into a bucket.</summary>
    private static long UpperEdge(int index)
    {
        int shift = Math.Max(0, (index >> SubBucketBits) - 1);
        long sub = index - (shift << SubBucketBits);
        return ((sub + 1) << shift) - 1;
    }
}

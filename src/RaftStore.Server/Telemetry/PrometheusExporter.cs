using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using Tag = System.Collections.Generic.KeyValuePair<string, object?>;

namespace RaftStore.Server.Telemetry;

/// <summary>
/// Collects the instruments of one <see cref="Meter"/>, and writes them in the Prometheus text format, version 0.0.4.
/// Thread-safe.
/// </summary>
/// <remarks>
/// We do not use OpenTelemetry's exporter: it is in beta, adds a label to every sample, and omits counters that were
/// never incremented.
/// </remarks>
internal sealed class PrometheusExporter : IDisposable
{
    /// <summary>The media type of the format.</summary>
    public const string MediaType = "text/plain; version=0.0.4; charset=utf-8";

    private readonly MeterListener _listener = new();
    private readonly ConcurrentQueue<MetricFamily> _families = new();
    private readonly ConcurrentQueue<MetricAlias> _aliases = new();
    private readonly Lock _scrape = new();

    /// <summary>
    /// Starts listening to the meter. Instrument names become Prometheus metric names, and tags become labels.
    /// </summary>
    public PrometheusExporter(Meter meter)
    {
        _listener.InstrumentPublished = (instrument, listener) =>
        {
            if (instrument.Meter == meter)
            {
                MetricFamily family = new(instrument);
                _families.Enqueue(family);
                listener.EnableMeasurementEvents(instrument, family);
            }
        };
        _listener.SetMeasurementEventCallback<long>(
            static (_, value, tags, family) => ((MetricFamily)family!).Record(value, tags)
        );
        _listener.SetMeasurementEventCallback<double>(
            static (_, value, tags, family) => ((MetricFamily)family!).Record(value, tags)
        );
        _listener.Start();
    }

    /// <summary>
    /// Exports an instrument under a second name too. An alias is computed only during a scrape, so it adds no cost to
    /// recording measurements.
    /// </summary>
    /// <param name="relabel">
    /// Converts the labels of the original instrument into the labels of the alias. No two series may map to the same
    /// labels.
    /// </param>
    /// <exception cref="InvalidOperationException">
    /// The meter has no instrument with the name given in <paramref name="original"/>.
    /// </exception>
    public void AddAlias(string name, string original, Func<Tag[], Tag[]> relabel) =>
        _aliases.Enqueue(new MetricAlias(name, _families.Single(family => family.Name == original), relabel));

    /// <summary>Reads all instruments, and writes them in the order of their names. The aliases follow.</summary>
    public string Scrape()
    {
        lock (_scrape)
        {
            MetricFamily[] families = [.. _families.OrderBy(family => family.Name, StringComparer.Ordinal)];
            Array.ForEach(families, family => family.ForgetObservations());
            _listener.RecordObservableInstruments();
            StringBuilder text = new(16 << 10);
            Array.ForEach(families, family => family.Write(text));
            foreach (MetricAlias alias in _aliases)
            {
                alias.Original.Write(text, alias);
            }

            return text.ToString();
        }
    }

    /// <inheritdoc/>
    public void Dispose() => _listener.Dispose();

    private sealed record MetricAlias(string Name, MetricFamily Original, Func<Tag[], Tag[]> Relabel);

    /// <summary>The series of one instrument, by their tags.</summary>
    private sealed class MetricFamily(Instrument instrument)
    {
        private readonly ConcurrentDictionary<Tag[], MetricSeries>.AlternateLookup<ReadOnlySpan<Tag>> _series =
            new ConcurrentDictionary<Tag[], MetricSeries>(new TagsComparer()).GetAlternateLookup<ReadOnlySpan<Tag>>();

        /// <summary>The upper bounds of a histogram's buckets; empty for other instruments.</summary>
        private readonly double[] _bounds = instrument is Histogram<double> histogram
            ? [.. histogram.Advice?.HistogramBucketBoundaries ?? [], double.PositiveInfinity]
            : [];

        private readonly string _type = instrument switch
        {
            Counter<long> or ObservableCounter<double> => "counter",
            UpDownCounter<long> or ObservableGauge<double> => "gauge",
            Histogram<double> => "histogram",
            _ => throw new NotSupportedException($"{instrument.Name} has an unsupported type, {instrument.GetType()}."),
        };

        public string Name => instrument.Name;

        /// <summary>
        /// Clears the previous scrape's values, because an observable instrument reports totals, not increments.
        /// </summary>
        public void ForgetObservations()
        {
            if (instrument.IsObservable)
            {
                _series.Dictionary.Clear();
            }
        }

        public void Record(double value, ReadOnlySpan<Tag> tags)
        {
            if (!_series.TryGetValue(tags, out MetricSeries? series))
            {
                series = _series.Dictionary.GetOrAdd(tags.ToArray(), new MetricSeries(_bounds.Length));
            }

            series.AddToSum(value);
            if (_bounds.Length > 0)
            {
                int bucket = _bounds.AsSpan().BinarySearch(value);
                Interlocked.Increment(ref series.Buckets[bucket < 0 ? ~bucket : bucket]);
            }
        }

        public void Write(StringBuilder text, MetricAlias? alias = null)
        {
            string name = alias?.Name ?? Name;
            string? help = alias is null ? instrument.Description : $"Another name for `{Name}`.";
            text.Append(CultureInfo.InvariantCulture, $"# HELP {name} {help}\n# TYPE {name} {_type}\n");

            // A counter that was never incremented has no series yet, but is exported as 0.
            if (instrument is Counter<long> or UpDownCounter<long> && _series.Dictionary.IsEmpty)
            {
                WriteSample(text, name, [], 0);
            }

            // The dictionary's own ToArray is atomic. The copy that OrderBy makes would throw if a series were added
            // meanwhile.
            foreach (
                (Tag[] own, MetricSeries series) in _series
                    .Dictionary.ToArray()
                    .OrderBy(pair => Labels(pair.Key), StringComparer.Ordinal)
            )
            {
                Tag[] tags = alias?.Relabel(own) ?? own;
                double sum = series.Sum;
                long[] buckets = series.Buckets;
                long count = 0;
                for (int i = 0; i < buckets.Length; i++)
                {
                    // Prometheus expects cumulative buckets.
                    count += buckets[i];
                    WriteSample(
                        text,
                        name + "_bucket",
                        [.. tags, new Tag("le", i == buckets.Length - 1 ? "+Inf" : _bounds[i])],
                        count
                    );
                }

                WriteSample(text, buckets.Length > 0 ? name + "_sum" : name, tags, sum);
                if (buckets.Length > 0)
                {
                    WriteSample(text, name + "_count", tags, count);
                }
            }
        }

        private static string Labels(Tag[] tags) =>
            tags.Length == 0 ? "" : $"{{{string.Join(',', tags.Select(tag => $"{tag.Key}=\"{Escape(tag.Value)}\""))}}}";

        private static string Escape(object? value) =>
            new StringBuilder(Convert.ToString(value, CultureInfo.InvariantCulture))
                .Replace("\\", "\\\\")
                .Replace("\"", "\\\"")
                .Replace("\n", "\\n")
                .ToString();

        private static void WriteSample(StringBuilder text, string name, Tag[] tags, double value) =>
            text.Append(CultureInfo.InvariantCulture, $"{name}{Labels(tags)} {value:R}\n");
    }

    /// <summary>
    /// The sum and the histogram buckets of one set of tags. Takes no lock, so a scrape may see a measurement in the
    /// sum and not yet in its bucket, or the other way round.
    /// </summary>
    private sealed class MetricSeries(int bucketCount)
    {
        private double _sum;

        public double Sum => Volatile.Read(ref _sum);

        public long[] Buckets { get; } = new long[bucketCount];

        public void AddToSum(double value)
        {
            double before = Sum;
            while (!Interlocked.CompareExchange(ref _sum, before + value, before).Equals(before))
            {
                before = Sum;
            }
        }
    }

    /// <summary>Finds a series by a span of tags, so that recording a measurement allocates nothing.</summary>
    private sealed class TagsComparer : IEqualityComparer<Tag[]>, IAlternateEqualityComparer<ReadOnlySpan<Tag>, Tag[]>
    {
        public Tag[] Create(ReadOnlySpan<Tag> alternate) => alternate.ToArray();

        public bool Equals(Tag[]? x, Tag[]? y) => Equals(new ReadOnlySpan<Tag>(x), y!);

        public int GetHashCode(Tag[] obj) => GetHashCode(new ReadOnlySpan<Tag>(obj));

        public bool Equals(ReadOnlySpan<Tag> alternate, Tag[] other)
        {
            bool isEqual = alternate.Length == other.Length;
            for (int i = 0; isEqual && i < other.Length; i++)
            {
                isEqual = alternate[i].Key == other[i].Key && Equals(alternate[i].Value, other[i].Value);
            }

            return isEqual;
        }

        public int GetHashCode(ReadOnlySpan<Tag> alternate)
        {
            HashCode hash = default;
            foreach (Tag tag in alternate)
            {
                hash.Add(tag.Value);
            }

            return hash.ToHashCode();
        }
    }
}

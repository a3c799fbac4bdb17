namespace RaftStore.Client;

/// <summary>Builds a request target: a path, then parameters.</summary>
internal sealed class RequestTarget(string path)
{
    private string _text = path;

    /// <summary>The request target for one key.</summary>
    public static RequestTarget Of(ReadOnlySpan<byte> key) => new(KeyEncoding.Target(key));

    /// <summary>The request target for a range of keys.</summary>
    public static RequestTarget Of(KeyRange range) => new RequestTarget("/v1/kv").AddRange(range);

    /// <summary>The request target for a range at an endpoint that also accepts <c>key</c>.</summary>
    public static RequestTarget Of(string path, KeyRange range) => new RequestTarget(path).AddKeys(range);

    /// <summary>The request target for a watch.</summary>
    public static RequestTarget OfWatch(KeyRange range, WatchOptions options) =>
        new RequestTarget("/v1/watch")
            .AddFlag("prev", options.WithPrevious)
            .AddFlag("keys_only", options.KeysOnly)
            .AddFilter(options.Only)
            .AddKeys(range);

    private RequestTarget AddKeys(KeyRange range) =>
        range.IsOneKey ? AddBytes("key", range.Start.Span) : AddRange(range);

    private RequestTarget AddRange(KeyRange range)
    {
        if (!range.Start.IsEmpty)
        {
            AddBytes(range.IsPrefix ? "prefix" : "start", range.Start.Span);
        }

        if (!range.End.IsEmpty && !range.IsPrefix)
        {
            AddBytes("end", range.End.Span);
        }

        return this;
    }

    private RequestTarget AddFilter(KeyChangeKind? only) =>
        only is { } kind ? Add("filter", kind == KeyChangeKind.Put ? "put" : "delete") : this;

    /// <summary>Adds a parameter whose value needs no encoding.</summary>
    public RequestTarget Add(string name, string value)
    {
        _text = $"{_text}{(_text.Contains('?') ? '&' : '?')}{name}={value}";
        return this;
    }

    /// <summary>Adds a number, unless it is null.</summary>
    public RequestTarget Add(string name, long? value) =>
        value is { } number ? Add(name, number.ToString(CultureInfo.InvariantCulture)) : this;

    /// <summary>Adds a moment, unless it is null.</summary>
    public RequestTarget Add(string name, Moment? moment) => moment is null ? this : Add(name, moment.ToString());

    /// <summary>Adds <c>name=true</c> if <paramref name="isWanted"/>.</summary>
    public RequestTarget AddFlag(string name, bool isWanted) => isWanted ? Add(name, "true") : this;

    /// <summary>
    /// Adds a query parameter. If a proxy could alter the value, the value is encoded as base64url and <c>64</c> is
    /// appended to the parameter's name.
    /// </summary>
    public RequestTarget AddBytes(string name, ReadOnlySpan<byte> bytes)
    {
        (string suffix, string value) = KeyEncoding.QueryValue(bytes);
        return Add(name + suffix, value);
    }

    /// <summary>Adds the options of a put, except the options that are sent as headers.</summary>
    public RequestTarget Add(PutOptions options)
    {
        AddFlag("prev", options.WithPrevious);
        if (options.Lease is { } lease and not 0)
        {
            Add("lease", lease);
        }

        return options.Ttl is { } ttl ? Add("ttl", ApiDuration.Format(ttl)) : this;
    }

    /// <summary>Adds the read's consistency parameters, omitting defaults.</summary>
    public RequestTarget Add(ReadConsistency consistency) =>
        consistency == ReadConsistency.Stale ? Add("consistency", "stale") : this;

    /// <summary>Adds the read's consistency parameters, omitting defaults.</summary>
    public RequestTarget Add(ReadOptions options)
    {
        Add(options.Consistency).Add("revision", options.Revision);
        if (options.MinRevision > 0)
        {
            Add("min_revision", options.MinRevision);
        }

        return options.MaxStaleness is { } age ? Add("max_staleness", ApiDuration.Format(age)) : this;
    }

    public override string ToString() => _text;
}

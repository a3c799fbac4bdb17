namespace RaftStore.Server.Middleware;

/// <summary>Reads the parameters of a raw query in order, without copying: <c>name=value&amp;name&amp;name=</c>.</summary>
internal ref struct QueryReader(ReadOnlySpan<char> query)
{
    private ReadOnlySpan<char> _rest = query;

    /// <summary>The parameter's name, not decoded.</summary>
    public ReadOnlySpan<char> Name { get; private set; }

    /// <summary>The current parameter's value, not decoded; empty if it has none.</summary>
    public ReadOnlySpan<char> Value { get; private set; }

    /// <summary>True if the current parameter has an equals sign (<c>name=</c>); false if it is only a <c>name</c>.</summary>
    public bool HasValue { get; private set; }

    /// <summary>The error for an unknown parameter.</summary>
    public static Problem Unknown(ReadOnlySpan<char> name)
    {
        string shown = name.Length <= 64 ? name.ToString() : string.Concat(name[..64], "…");
        return shown == "force"
            ? new Problem(ProblemType.NotSupported, $"This version does not support the parameter '{shown}' yet. Nothing was done.")
            : new Problem(ProblemType.InvalidParameter, $"'{shown}' is not a parameter of this request.");
    }

    /// <summary>Reads a query that may have one flag and nothing else.</summary>
    /// <param name="known">The name of the allowed flag; null if the query must be empty.</param>
    /// <returns>The error, or null.</returns>
    public static Problem? ParseFlag(RequestTarget target, string? known, out bool isSet)
    {
        isSet = false;
        QueryReader query = new(target.Query);
        while (query.Next())
        {
            if (known is null || !query.Name.SequenceEqual(known))
            {
                return Unknown(query.Name);
            }

            isSet = !query.HasValue || query.Value is "true";
            if (!isSet && query.Value is not "false")
            {
                return new Problem(ProblemType.InvalidParameter, $"'{known}' must be true or false.");
            }
        }

        return null;
    }

    /// <summary>Moves to the next parameter. Skips empty parameters (<c>&amp;&amp;</c>) and the <c>redirect</c> parameter, which
    /// <see cref="LeaderRedirectMiddleware"/> handles.</summary>
    public bool Next()
    {
        bool found = Move();
        while (found && Name is LeaderRedirectMiddleware.Parameter)
        {
            found = Move();
        }

        return found;
    }

    /// <summary>Moves to the next parameter with the given name.</summary>
    /// <returns>False if no remaining parameter has the given name.</returns>
    public bool Seek(ReadOnlySpan<char> name)
    {
        bool found = Move();
        while (found && !Name.SequenceEqual(name))
        {
            found = Move();
        }

        return found;
    }

    private bool Move()
    {
        while (!_rest.IsEmpty)
        {
            int end = _rest.IndexOf('&');
            ReadOnlySpan<char> parameter = end < 0 ? _rest : _rest[..end];
            _rest = end < 0 ? default : _rest[(end + 1)..];
            if (parameter.IsEmpty)
            {
                continue;
            }

            int equals = parameter.IndexOf('=');
            HasValue = equals >= 0;
            Name = HasValue ? parameter[..equals] : parameter;
            Value = HasValue ? parameter[(equals + 1)..] : default;
            return true;
        }

        return false;
    }
}

namespace RaftStore.Server.Requests;

/// <summary>
/// Reads the parameters of a raw query in order, without copying: <c>name=value&amp;name&amp;name=</c>.
/// </summary>
internal ref struct QueryReader(ReadOnlySpan<char> query)
{
    private ReadOnlySpan<char> _rest = query;

    /// <summary>The parameter's name, not decoded.</summary>
    public ReadOnlySpan<char> Name { get; private set; }

    /// <summary>The current parameter's value, not decoded; empty if it has none.</summary>
    public ReadOnlySpan<char> Value { get; private set; }

    /// <summary>
    /// True if the current parameter has an equals sign (<c>name=</c>); false if it is only a <c>name</c>.
    /// </summary>
    public bool HasValue { get; private set; }

    /// <summary>Moves to the next parameter. Skips empty parameters (<c>&amp;&amp;</c>).</summary>
    public bool Next()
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

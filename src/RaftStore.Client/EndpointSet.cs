namespace RaftStore.Client;

/// <summary>The endpoints, and which of them is probably the leader. The leader is only a hint: a wrong hint costs time, but never causes a wrong
/// response.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class EndpointSet
{
    private readonly Lock _gate = new();
    private readonly string?[] _names;

    /// <summary>True for each endpoint that did not respond to its last request.</summary>
    private readonly bool[] _silent;
    private int _current;
    private string? _leader;
    private long _leaderTerm;
    private uint _turn;

    public EndpointSet(IReadOnlyList<Uri> endpoints)
    {
        All = [.. endpoints];
        _names = new string?[All.Length];
        _silent = new bool[All.Length];
    }

    public Uri[] All { get; }

    /// <summary>The endpoint to try first: the leader if known, otherwise the last endpoint that responded. Stale reads use round-robin.</summary>
    public int First(bool prefersLeader)
    {
        lock (_gate)
        {
            if (!prefersLeader)
            {
                // The first stale read goes to the first endpoint, since users list the nearest node first.
                int first = (int)(_turn % (uint)All.Length);
                _turn = unchecked(_turn + 1);
                return first;
            }

            int leader = IndexOf(_leader);
            return leader >= 0 ? leader : _current;
        }
    }

    /// <summary>The endpoint of the node with this name, or -1.</summary>
    public int Find(string? name)
    {
        lock (_gate)
        {
            return IndexOf(name);
        }
    }

    /// <summary>Remembers which node responded and which node is the leader. Ignores a leader of an older term.</summary>
    public void Learn(int endpoint, string? node, string? leader, long? term)
    {
        lock (_gate)
        {
            if (!string.IsNullOrEmpty(node))
            {
                int before = IndexOf(node);
                if (before >= 0 && before != endpoint)
                {
                    _names[before] = null;
                }

                _names[endpoint] = node;
            }

            if (term is { } known && known >= _leaderTerm)
            {
                _leaderTerm = known;
                _leader = string.IsNullOrEmpty(leader) ? null : leader;
            }
        }
    }

    /// <summary>Records whether an endpoint responded, and which leader it reported.</summary>
    /// <param name="response">Null if the endpoint did not respond.</param>
    public void Observe(Uri endpoint, ApiResponse? response)
    {
        int index = Array.IndexOf(All, endpoint);
        if (response is null)
        {
            Failed(index);
            return;
        }

        Learn(index, response.Header("RaftStore-Node"), response.Header("RaftStore-Leader"), response.Number("RaftStore-Term"));
        lock (_gate)
        {
            _current = _silent[_current] ? index : _current;
        }
    }

    /// <summary>Makes the next request start at this endpoint.</summary>
    public void Succeeded(int endpoint)
    {
        lock (_gate)
        {
            _current = endpoint;
            _silent[endpoint] = false;
        }
    }

    /// <summary>Makes the next request start at another endpoint.</summary>
    public void Failed(int endpoint)
    {
        lock (_gate)
        {
            // If all endpoints are marked as failed, the search below wraps around to its starting point.
            _silent[endpoint] = true;
            _current = _current == endpoint ? (endpoint + 1) % All.Length : _current;
            for (int i = 0; i < All.Length && _silent[_current]; i++)
            {
                _current = (_current + 1) % All.Length;
            }

            if (_leader is not null && _names[endpoint] == _leader)
            {
                _leader = null;
            }
        }
    }

    private int IndexOf(string? name) => name is null ? -1 : Array.IndexOf(_names, name);
}

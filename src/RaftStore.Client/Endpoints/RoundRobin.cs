namespace RaftStore.Client;

/// <summary>
/// The order in which one request tries the endpoints: each endpoint once per round. A hint about the leader is
/// followed only if the hinted endpoint has not been tried in this round. Trying each endpoint only once keeps a
/// request from looping between two nodes that name each other as the leader.
/// </summary>
internal sealed class RoundRobin(int count, int first)
{
    private readonly bool[] _asked = new bool[count];
    private int _next = first;

    /// <summary>Whether every endpoint was tried in this round.</summary>
    public bool IsOver => !_asked.Contains(false);

    /// <summary>Returns the next endpoint to try. Do not call this method once every endpoint has been tried.</summary>
    public int Take(int hinted)
    {
        int chosen = hinted >= 0 && !_asked[hinted] ? hinted : NextUnasked();
        _asked[chosen] = true;
        _next = (chosen + 1) % _asked.Length;
        return chosen;
    }

    private int NextUnasked()
    {
        int at = _next;
        while (_asked[at])
        {
            at = (at + 1) % _asked.Length;
        }

        return at;
    }
}

namespace RaftStore.Client;

/// <summary>The order in which one request tries the endpoints: each endpoint once per round. A leader hint may choose the next endpoint, but never one that
/// was already tried in this round, so stale hints that point at each other cannot cause a loop.</summary>
internal sealed class RoundRobin(int count, int first)
{
    private readonly bool[] _asked = new bool[count];
    private int _next = first;
    private int _left = count;

    /// <summary>Whether every endpoint was asked in this round.</summary>
    public bool IsOver => _left == 0;

    /// <summary>The endpoint to ask now. The round must not be over.</summary>
    public int Take(int hinted)
    {
        int chosen = hinted >= 0 && !_asked[hinted] ? hinted : NextUnasked();
        _asked[chosen] = true;
        _left--;
        _next = (chosen + 1) % _asked.Length;
        return chosen;
    }

    /// <summary>Begins the next round.</summary>
    public void Restart()
    {
        Array.Clear(_asked);
        _left = _asked.Length;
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

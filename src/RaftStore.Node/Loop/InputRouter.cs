using RaftStore.Raft.Core;
using RaftStore.Raft.Protocol;

namespace RaftStore.Node.Loop;

/// <summary>Maps each type of input to the parts of the event loop that handle it, with one lookup per input. Event loop only.</summary>
internal sealed class InputRouter(RaftNode core)
{
    private readonly Dictionary<Type, Action<object>> _handlers = [];

    /// <summary>Sends inputs of exactly this type to <paramref name="handler"/>. If several parts want the same type, they get it in the order of the
    /// list.</summary>
    public void Add<T>(Action<T> handler)
        where T : class
    {
        Action<object> untyped = input => handler((T)input);
        _handlers[typeof(T)] = _handlers.TryGetValue(typeof(T), out Action<object>? earlier) ? earlier + untyped : untyped;
    }

    /// <summary>Passes an input to its parts. Messages that no part has asked for go to the core.</summary>
    public void Dispatch(object input)
    {
        if (_handlers.TryGetValue(input.GetType(), out Action<object>? handler))
        {
            handler(input);
        }
        else if (input is Message message)
        {
            core.Step(message);
        }
        else
        {
            throw new NotSupportedException($"No part of the pump takes {input.GetType().Name}.");
        }
    }
}

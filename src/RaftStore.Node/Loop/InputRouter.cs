namespace RaftStore.Node.Loop;

/// <summary>
/// Routes each input to the components that registered for its type, with one lookup per input. Event loop only.
/// </summary>
internal sealed class InputRouter(RaftNode core)
{
    private readonly Dictionary<Type, Action<object>> _handlers = [];

    /// <summary>
    /// Registers a handler for inputs of exactly this type. Several handlers for one type run in the order of
    /// registration.
    /// </summary>
    public void Add<T>(Action<T> handler)
        where T : class
    {
        Action<object> untyped = input => handler((T)input);
        _handlers[typeof(T)] = _handlers.TryGetValue(typeof(T), out Action<object>? earlier)
            ? earlier + untyped
            : untyped;
    }

    /// <summary>Passes an input to its handlers. Messages without a handler go to the Raft core.</summary>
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
            throw new NotSupportedException($"No loop component handles {input.GetType().Name}.");
        }
    }
}

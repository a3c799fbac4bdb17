using RaftStore.Node.Runtime;

namespace RaftStore.Node.Loop;

/// <summary>One job of the event loop, with its own file and a row in <see cref="LoopComponents"/>. It overrides the methods that it needs. An iteration calls
/// them in the order below, each on every part before the next. Event loop only.</summary>
internal abstract class LoopComponent
{
    /// <summary>Registers the inputs that this part handles. Called once.</summary>
    public virtual void Register(InputRouter inputs)
    {
    }

    /// <summary>Called when at least 10 ms have passed since the last call.</summary>
    public virtual void Tick()
    {
    }

    /// <summary>Called after all inputs of the iteration. The part may propose or ask the core for something, which is then carried out in the same
    /// iteration.</summary>
    public virtual void Submit()
    {
    }

    /// <summary>Called when readers see a newer state: entries were applied, or a snapshot was loaded.</summary>
    public virtual void Applied()
    {
    }

    /// <summary>Called at the end of the iteration. Callers answered through <see cref="LoopContext.Respond"/> continue after the node's status is
    /// updated.</summary>
    public virtual void EndIteration()
    {
    }

    /// <summary>Called when the node stops: answer everyone who is waiting.</summary>
    public virtual void Stop()
    {
    }
}

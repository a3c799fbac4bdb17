namespace RaftStore.Node.Loop;

/// <summary>
/// One responsibility of the event loop, listed in <see cref="Runtime.LoopComponents"/>. A component overrides the
/// methods that it needs. An iteration calls the methods in the order below. Each method runs on all components before
/// the next method starts. Event loop only.
/// </summary>
internal abstract class LoopComponent
{
    /// <summary>Values of <see cref="DueMs"/>.</summary>
    protected const long NextTick = long.MinValue,
        Never = long.MaxValue;

    /// <summary>
    /// When this component next needs an iteration, even without input (ADR 38). A timer that may fire
    /// <see cref="Runtime.EventLoop.MaxSleepMs"/> late need not be reported.
    /// </summary>
    public virtual long DueMs => Never;

    /// <summary>Registers the component's input handlers. Called once.</summary>
    public virtual void Register(InputRouter inputs) { }

    /// <summary>
    /// Called when at least 10 ms have passed since the last call. An idle loop makes up for these calls when it wakes.
    /// </summary>
    public virtual void Tick() { }

    /// <summary>
    /// Called after the inputs are handled. The component may submit proposals or requests to the core; the core's
    /// output is processed in the same iteration. After entries were applied or a ReadIndex has ended, this method is
    /// called again before the loop sleeps.
    /// </summary>
    public virtual void Submit() { }

    /// <summary>Called when readers see a newer state: entries were applied, or a snapshot was loaded.</summary>
    public virtual void Applied() { }

    /// <summary>Called at the end of the iteration, before the status is published and callers resume.</summary>
    public virtual void EndIteration() { }

    /// <summary>Called when the node stops. The component must complete all its pending requests.</summary>
    public virtual void Stop() { }
}

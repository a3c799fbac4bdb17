using System.Collections.Concurrent;
using System.Diagnostics;

namespace RaftStore.Node.Waiters;

/// <summary>On which threads callers continue.</summary>
internal enum ResumeMode
{
    /// <summary>All on the pump's thread, because a simulation has no other.</summary>
    AllOnPump,

    /// <summary>Those that allow it on the pump's thread, for up to <see cref="CompletionBatch.OnPumpMs"/> after a pass; all others on the thread
    /// pool.</summary>
    SomeOnPump,

    /// <summary>All on the thread pool.</summary>
    NoneOnPump,
}

/// <summary>Collects the callers that a pass of the pump has answered, and lets them continue after it, on the pump's thread or on the thread pool.
/// One work item for the pool serves many callers. Pump thread.</summary>
internal sealed class CompletionBatch
{
    /// <summary>How long callers may run on the pump's thread after a pass. The rest go to the thread pool.</summary>
    public const int OnPumpMs = 5;

    /// <summary>How many callers share a work item. More would save work items, but then a large batch would not be spread over all processors.</summary>
    private const int RunLength = 64;

    /// <summary>Maximum number of work items to keep for reuse.</summary>
    private const int MaxRunsKept = 64;

    private readonly ConcurrentQueue<Run> _kept = new();
    private readonly List<ICompletion> _onPump = [];
    private Run? _gathering;

    /// <summary>On which threads callers continue.</summary>
    public ResumeMode Mode { get; set; }

    /// <summary>Work items passed to the thread pool so far.</summary>
    public long RunsDispatched { get; private set; }

    /// <summary>Callers answered so far.</summary>
    public long ResultsGiven { get; private set; }

    /// <summary>Adds a result, which its caller gets at the next <see cref="Dispatch"/>.</summary>
    public void Add<TResult>(PooledCompletion<TResult> completion, TResult result)
    {
        ResultsGiven++;
        completion.Result = result;
        if (Mode == ResumeMode.AllOnPump || (Mode == ResumeMode.SomeOnPump && completion.ResumeOn == ResumeOn.EventLoop))
        {
            _onPump.Add(completion);
        }
        else
        {
            Gather(completion);
        }
    }

    /// <summary>Gives all callers their results.</summary>
    public void Dispatch()
    {
        Hand();
        int done = 0;
        long startedTicks = _onPump.Count == 0 ? 0 : Stopwatch.GetTimestamp();
        bool HasTime() => Mode == ResumeMode.AllOnPump || done == 0 || Stopwatch.GetElapsedTime(startedTicks).TotalMilliseconds < OnPumpMs;
        for (; done < _onPump.Count && HasTime(); done++)
        {
            _onPump[done].Deliver();
        }

        for (; done < _onPump.Count; done++)
        {
            Gather(_onPump[done]);
        }

        _onPump.Clear();
        Hand();
    }

    private void Gather(ICompletion completion)
    {
        Run run = _gathering ??= _kept.TryDequeue(out Run? kept) ? kept : new Run(_kept);
        if (run.Add(completion) == RunLength)
        {
            Hand();
        }
    }

    private void Hand()
    {
        if (_gathering is Run run)
        {
            _gathering = null;
            RunsDispatched++;
            ThreadPool.UnsafeQueueUserWorkItem(run, preferLocal: false);
        }
    }

    /// <summary>One work item: several callers, one after the other.</summary>
    private sealed class Run(ConcurrentQueue<Run> kept) : IThreadPoolWorkItem
    {
        private readonly ICompletion?[] _completions = new ICompletion?[RunLength];
        private int _count;

        public int Add(ICompletion completion)
        {
            _completions[_count++] = completion;
            return _count;
        }

        public void Execute()
        {
            for (int i = 0; i < _count; i++)
            {
                ICompletion completion = _completions[i]!;
                _completions[i] = null;
                completion.Deliver();
            }

            _count = 0;
            if (kept.Count < MaxRunsKept)
            {
                kept.Enqueue(this);
            }
        }
    }
}

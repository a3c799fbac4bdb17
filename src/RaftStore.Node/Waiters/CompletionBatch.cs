using System.Collections.Concurrent;

namespace RaftStore.Node.Waiters;

/// <summary>Selects the threads on which callers' continuations run.</summary>
internal enum ContinuationMode
{
    /// <summary>All continuations run on the event loop's thread, because a simulation has no other thread.</summary>
    AllInline,

    /// <summary>
    /// Continuations run on the thread pool, unless at most <see cref="CompletionBatch.MaxInline"/> callers of an
    /// iteration ask for the event loop's thread.
    /// </summary>
    SomeInline,
}

/// <summary>
/// Collects the requests that an iteration has completed, and then runs their continuations, inline or on the thread
/// pool. One work item serves many callers. Event loop only.
/// </summary>
internal sealed class CompletionBatch
{
    /// <summary>
    /// The maximum number of continuations that run on the event loop in one iteration. Running this many takes no
    /// longer than waking a thread for them. If there are more, all of them go to the thread pool.
    /// </summary>
    public const int MaxInline = 4;

    /// <summary>
    /// The maximum number of callers that one work item resumes. Work items are kept small, so that a large batch of
    /// callers is spread over all processors.
    /// </summary>
    private const int WorkItemLength = 64;

    /// <summary>Maximum number of work items to keep for reuse.</summary>
    private const int MaxPooledWorkItems = 64;

    private readonly ConcurrentQueue<WorkItem> _pool = new();
    private readonly List<IPendingContinuation> _inline = [];
    private WorkItem? _current;

    /// <summary>Selects the threads on which callers' continuations run.</summary>
    public ContinuationMode Mode { get; set; }

    /// <summary>Work items passed to the thread pool so far.</summary>
    public long WorkItemCount { get; private set; }

    /// <summary>Requests completed so far.</summary>
    public long ResultCount { get; private set; }

    /// <summary>Adds a result, which its caller gets at the next <see cref="Dispatch"/>.</summary>
    public void Add<TResult>(PooledCompletion<TResult> completion, TResult result)
    {
        ResultCount++;
        completion.Result = result;
        if (Mode == ContinuationMode.AllInline || completion.ResumeOn == ContinuationThread.EventLoop)
        {
            _inline.Add(completion);
        }
        else
        {
            AddToWorkItem(completion);
        }
    }

    /// <summary>Gives all callers their results.</summary>
    public void Dispatch()
    {
        if (Mode == ContinuationMode.SomeInline && _inline.Count > MaxInline)
        {
            _inline.ForEach(AddToWorkItem);
            _inline.Clear();
        }

        Flush();
        _inline.ForEach(static completion => completion.Deliver());
        _inline.Clear();
    }

    private void AddToWorkItem(IPendingContinuation completion)
    {
        _current ??= _pool.TryDequeue(out WorkItem? kept) ? kept : new WorkItem(_pool);
        int count = _current.Add(completion);
        if (count == WorkItemLength)
        {
            Flush();
        }
    }

    private void Flush()
    {
        if (_current is WorkItem item)
        {
            _current = null;
            WorkItemCount++;
            Offload.Resume(item);
        }
    }

    /// <summary>A thread pool work item that resumes several callers in turn.</summary>
    private sealed class WorkItem(ConcurrentQueue<WorkItem> kept) : IThreadPoolWorkItem
    {
        private readonly IPendingContinuation?[] _completions = new IPendingContinuation?[WorkItemLength];
        private int _count;

        public int Add(IPendingContinuation completion)
        {
            _completions[_count++] = completion;
            return _count;
        }

        public void Execute()
        {
            for (int i = 0; i < _count; i++)
            {
                IPendingContinuation completion = _completions[i]!;
                _completions[i] = null;
                completion.Deliver();
            }

            _count = 0;
            if (kept.Count < MaxPooledWorkItems)
            {
                kept.Enqueue(this);
            }
        }
    }
}

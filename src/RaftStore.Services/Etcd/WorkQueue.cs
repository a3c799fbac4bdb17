namespace RaftStore.Services.Etcd;

/// <summary>A queue whose consumer runs only while there are items. An empty queue has no task. Thread-safe.</summary>
/// <param name="consume">
/// Takes at least one item. The calls never overlap. Each starts on the thread pool, or on the
/// <see cref="SynchronizationContext"/> of the queue's creator, so that a long queue takes turns with other work.
/// </param>
/// <param name="onFailure">Ends the queue's owner if the consumer throws. The waiting items are then dropped.</param>
internal sealed class WorkQueue<T>(Supervisor supervisor, Func<Task> consume, Action<Exception> onFailure)
    : IThreadPoolWorkItem
{
    private readonly SynchronizationContext? _context = SynchronizationContext.Current;

    /// <summary>All fields are guarded by locking this queue.</summary>
    private readonly Queue<T> _items = new();

    private bool _isRunning;
    private TaskCompletionSource? _drained;

    public int Count
    {
        get
        {
            lock (_items)
            {
                return _items.Count;
            }
        }
    }

    /// <summary>Adds an item. The consumer never runs inside this call, so the caller may hold locks.</summary>
    public void Add(T item)
    {
        lock (_items)
        {
            _items.Enqueue(item);
            if (_isRunning)
            {
                return;
            }

            _isRunning = true;
        }

        Schedule();
    }

    /// <summary>Removes the oldest item. Only the consumer may call this.</summary>
    public T Take()
    {
        lock (_items)
        {
            return _items.Dequeue();
        }
    }

    /// <summary>Completes when the queue is empty and the consumer has returned.</summary>
    public Task DrainAsync()
    {
        lock (_items)
        {
            return _isRunning
                ? (_drained ??= new(TaskCreationOptions.RunContinuationsAsynchronously)).Task
                : Task.CompletedTask;
        }
    }

    /// <summary>Calls the consumer. Called by the thread pool.</summary>
    public void Execute() => supervisor.Start(Job.Request, ConsumeAsync, Fail);

    private async Task ConsumeAsync()
    {
        await consume();
        ScheduleUnlessEmpty();
    }

    private void Fail(Exception failure)
    {
        onFailure(failure);
        lock (_items)
        {
            _items.Clear();
        }

        ScheduleUnlessEmpty();
    }

    private void ScheduleUnlessEmpty()
    {
        lock (_items)
        {
            if (_items.Count == 0)
            {
                _drained?.SetResult();
                _isRunning = false;
                _drained = null;
                return;
            }
        }

        Schedule();
    }

    private void Schedule() => Offload.Resume(this, _context);
}

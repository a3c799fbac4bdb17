using Grpc.Core;
using RaftStore.Etcd;
using RaftStore.Kv;
using RaftStore.Kv.Reads;
using RaftStore.Kvctl.Migration;
using RaftStore.Node;
using RaftStore.Simulation.Clients;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Time;

namespace RaftStore.Kvctl.Tests.Mirroring;

/// <summary>Sends the mirror's calls to random machines of a simulated cluster. A call advances virtual time until it completes. Like
/// <see cref="EtcdClient"/>, this client sends a request again after a timeout, while the first attempt may still be applied.</summary>
/// <param name="root">A prefix for all keys, which separates them from the keys of the cluster's own workload.</param>
/// <param name="tick">Advances virtual time by one millisecond.</param>
internal sealed class SimulatedEtcdClient(SimulatedWorld world, byte[] root, Action tick) : IEtcdClient
{
    private const int MaxAttempts = 3;
    private const int RequestTimeoutMs = 3000;

    private readonly RandomStream _random = new(world.Seed, "mirror's client");
    private readonly EtcdTranslator _translator = new(world.Seed, root, new RandomStream(world.Seed, "mirror's pages"));

    public string Name => $"cluster {world.Seed}";

    public Task<TResponse> CallAsync<TRequest, TResponse>(Method<TRequest, TResponse> method, TRequest request, CancellationToken cancellationToken)
        where TRequest : class
        where TResponse : class
    {
        try
        {
            for (int attempt = 0; attempt < MaxAttempts; attempt++)
            {
                tick();
                if (world.DrawRunning(_random) is { } machine
                    && _translator.Send(request, () => Read(machine), command => Write(machine, command)) is { } response)
                {
                    world.Coverage.Hit("repeated transaction refused", attempt > 0 && response is TxnResponse { Succeeded: false } ? 1 : 0);
                    return Task.FromResult((TResponse)response);
                }
            }

            throw new EtcdException("no response", StatusCode.Unavailable);
        }
        catch (EtcdException e)
        {
            return Task.FromException<TResponse>(e);
        }
    }

    public IRevisionFeed Watch(EtcdKeyRange range, RevisionAssembler assembler) =>
        new PolledRevisionFeed(assembler, first => ReadChanges(range, first, assembler.WantsPrevious));

    private KvView? Read(SimulatedMachine machine) =>
        Wait<RefusalReason>(machine, new(machine.Replica!.ConfirmReadAsync(machine.NowMs + RequestTimeoutMs))) == RefusalReason.None
            ? machine.Replica.View : null;

    private KvResult? Write(SimulatedMachine machine, ReadOnlyMemory<byte> command)
    {
        WriteOutcome? outcome = Wait<WriteOutcome>(machine, new(machine.Replica!.WriteAsync(command, machine.NowMs + RequestTimeoutMs)));
        return outcome?.Certainty == WriteCertainty.Applied ? outcome.Value.Result : null;
    }

    private T? Wait<T>(SimulatedMachine machine, PendingResponse<T> pending)
        where T : struct
    {
        int incarnation = machine.Incarnation;
        machine.ScheduleLoop(0);
        for (int leftMs = !world.IsHealed && _random.OneIn(20) ? 1 : 500; leftMs > 0 && machine.Incarnation == incarnation; leftMs--)
        {
            if (pending.TryTake(out T response))
            {
                return response;
            }

            tick();
        }

        return null;
    }

    /// <summary>Resumes a watch on a random machine.</summary>
    private List<WatchResponse> ReadChanges(EtcdKeyRange range, long first, bool wantsPrevious)
    {
        List<WatchResponse> responses = world.DrawRunning(_random) is { IsPaused: false, Replica.View: { } view }
            ? _translator.ReadChanges(view, range, first, wantsPrevious) : [];
        world.Coverage.Hit("mirror's watch compacted", responses is [{ Canceled: true }] ? 1 : 0);
        return responses;
    }
}

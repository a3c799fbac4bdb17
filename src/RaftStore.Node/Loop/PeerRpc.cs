using RaftStore.Node.Messages;
using RaftStore.Node.Writes;
using RaftStore.Raft;

namespace RaftStore.Node.Loop;

/// <summary>Sends questions to other members and waits for the answers, and remembers this node's own answers for a while. Meant for rare requests:
/// each question has its own task. Forwarded writes travel in batches (<see cref="Forwarder"/>), and a state as a snapshot
/// (<see cref="Corruption.StateRepair"/>). Pump thread.</summary>
internal sealed class PeerRpc(LoopContext context) : LoopComponent
{
    /// <summary>Maximum number of pending questions. They come from callers, and the input queue admits no more than this
    /// (<see cref="InputQueue.MaxControlRequests"/>).</summary>
    public const int MaxPending = InputQueue.MaxControlRequests;

    /// <summary>Maximum number of answers to remember. Only operators' requests must not be carried out twice, and few of them come while a frame is on its
    /// way.</summary>
    private const int MaxAnswers = 64;

    private readonly List<Call> _asked = [];
    private readonly List<PeerRpcRequest> _takenUp = [];
    private readonly Queue<PeerRpcResponse> _answers = new(MaxAnswers);

    /// <summary>The number of pending questions.</summary>
    public int Count => _asked.Count;

    /// <summary>Asks a member, then calls <paramref name="then"/> once: with the answer, or with null at the deadline or when the node stops.</summary>
    /// <returns>False if the question certainly did not leave; <paramref name="then"/> is not called then.</returns>
    public bool Ask<TAnswer>(PeerRpcRequest question, long deadlineMs, Action<TAnswer?> then)
        where TAnswer : PeerRpcResponse
    {
        if (_asked.Count == MaxPending || !context.Outbox.Send(question))
        {
            return false;
        }

        _asked.Add(new Call(question, deadlineMs, typeof(TAnswer), answer => then((TAnswer?)answer)));
        return true;
    }

    /// <summary>Stops waiting for an answer.</summary>
    public void Forget(PeerRpcRequest question) => _asked.RemoveAll(call => call.Question.Id == question.Id);

    /// <summary>Handles an answer. A part that asks questions registers this method in <see cref="LoopComponent.Listen"/> for the type of its answers.</summary>
    public void Take(PeerRpcResponse answer)
    {
        int place = _asked.FindIndex(call => call.Question.Id == answer.Id && call.Question.To == answer.From && call.Answer == answer.GetType());
        if (place >= 0)
        {
            End(place, answer);
        }
    }

    /// <summary>Accepts a question that must not be carried out twice. A frame may arrive twice, and the second attempt would fail because of the
    /// first.</summary>
    /// <returns>False if the question came before. Its answer is then sent again, or will follow.</returns>
    public bool TryTakeUp(PeerRpcRequest question)
    {
        if (_takenUp.Exists(other => IsSame(other, question.From, question.Id)))
        {
            return false;
        }

        foreach (PeerRpcResponse answer in _answers)
        {
            if (answer.To == question.From && answer.Id == question.Id)
            {
                context.Outbox.Send(answer with { Term = context.Core.Term });
                return false;
            }
        }

        _takenUp.Add(question);
        return true;
    }

    /// <summary>Answers an accepted question.</summary>
    /// <param name="keeps">False if nothing was done, so that the question counts as new if it arrives again.</param>
    public void Answer(PeerRpcResponse answer, bool keeps)
    {
        if (keeps)
        {
            if (_answers.Count == MaxAnswers)
            {
                _answers.Dequeue();
            }

            _answers.Enqueue(answer);
        }

        _takenUp.RemoveAll(question => IsSame(question, answer.To, answer.Id));
        context.Outbox.Send(answer);
    }

    public override void Tick()
    {
        for (int i = _asked.Count - 1; i >= 0; i--)
        {
            if (_asked[i].DeadlineMs <= context.NowMs)
            {
                End(i, answer: null);
            }
        }
    }

    public override void Stop()
    {
        while (_asked.Count > 0)
        {
            End(_asked.Count - 1, answer: null);
        }
    }

    private static bool IsSame(PeerRpcRequest question, NodeId from, ulong id) => question.From == from && question.Id == id;

    private void End(int place, PeerRpcResponse? answer)
    {
        Call call = _asked[place];
        _asked.RemoveAt(place);
        call.Then(answer);
    }

    private readonly record struct Call(PeerRpcRequest Question, long DeadlineMs, Type Answer, Action<PeerRpcResponse?> Then);
}

using System.Net;
using System.Text.Json;
using RaftStore.Contracts;
using RaftStore.Services.Errors;
using RaftStore.Services.Members;
using RaftStore.Simulation.Invariants;
using RaftStore.Simulation.Machines;
using RaftStore.Simulation.Tracing;

namespace RaftStore.Simulation.Membership;

/// <summary>
/// Turns one machine's join requests into membership changes, in place of the HTTP API. It also acts as the operator
/// who has started the machine, and who steps in when the cluster refuses it.
/// </summary>
/// <param name="replaces">The voter that the operator wants the machine to replace, or none.</param>
internal sealed class SimulatedJoinEndpoint(
    SimulatedWorld world,
    MembershipWorkload membership,
    ClusterInvariants invariants,
    bool autoPromote,
    NodeId replaces
)
{
    private const long TimeoutMs = 4_000;

    private NodeId _replaces = replaces;

    /// <summary>Handles a join request on a running member.</summary>
    public Task<(HttpStatusCode Status, string Body)> HandleAsync(SimulatedMachine asked, byte[] json)
    {
        AddMemberRequest request = JsonSerializer.Deserialize(json, ApiJson.Default.AddMemberRequest)!;
        SimAssert.That(
            MembersJson.Validate(request, out NewMember added) is null,
            $"the request of {request.Name} to join is invalid"
        );
        Configuration members = asked.Replica!.Status.AppliedConfiguration;
        Member? present = members.Members.LastOrDefault(member => member.Name == request.Name);

        // If this is a retry, or an operator has already added the node, update the existing member. Spares belong to
        // the scenario "healing".
        MembershipChange change =
            present is not null && (members.IsLearner(present.Id) || present.Instance == added.Instance)
                ? new MemberUpdate(present.Id, added.Peer, added.Client, added.Instance)
                : (added with { AutoPromote = autoPromote, IsSpare = false }).ToAddition(_replaces);
        TaskCompletionSource<(HttpStatusCode, string)> response = new();
        membership.Run(AdminOperation.Change(asked, change, TimeoutMs, outcome =>
            {
                invariants.Told(change, outcome);
                StepIn(request.Name, outcome);
                response.SetResult(ResponseTo(outcome, asked));
            }));
        return response.Task;
    }

    /// <summary>The HTTP response to a request to join.</summary>
    public static (HttpStatusCode Status, string Body) ResponseTo(MemberChangeOutcome outcome, ClusterId cluster)
    {
        if (outcome.Problem is { } problem)
        {
            ProblemResponse error = new(ProblemType.UrnPrefix + problem.Type.Name, Detail: problem.Detail);
            return (
                (HttpStatusCode)problem.Type.Status,
                JsonSerializer.Serialize(error, ApiJson.Default.ProblemResponse)
            );
        }

        MemberChangeResponse added = MembersJson.From(cluster, outcome.Members, outcome.Outcome.Member);
        return (HttpStatusCode.OK, JsonSerializer.Serialize(added, ApiJson.Default.MemberChangeResponse));
    }

    // The asked member may not have applied the change yet, so the joining node has to check the members that it is
    // sent.
    private (HttpStatusCode, string) ResponseTo(AdminOutcome outcome, SimulatedMachine asked)
    {
        Configuration members = asked.Replica?.Status.AppliedConfiguration ?? world.InitialMembers;
        return ResponseTo(
            new MemberChangeOutcome(outcome, members, MemberProblems.Of(outcome, members)),
            world.Cluster
        );
    }

    private void StepIn(string name, AdminOutcome outcome)
    {
        bool isLost = world.Machine(outcome.Member) is { IsWiped: true } lost && lost.Name == name;
        switch (outcome.Result)
        {
            case AdminResult.NameOrAddressTaken when isLost:
            case AdminResult.ClaimedByAnother when isLost || world.Machine(outcome.Member) is null:
                // The joining node's name is taken by a member that lost its disk, or by a learner whose machine is
                // gone. An operator removes or replaces the lost member.
                world.Coverage.Hit("wiped node refused");
                _replaces = outcome.Result == AdminResult.NameOrAddressTaken ? outcome.Member : NodeId.None;
                membership.RemoveLostMember(outcome.Member, isLearner: outcome.Result == AdminResult.ClaimedByAnother);
                break;
            case AdminResult.NoSuchMember:
                _replaces = NodeId.None;
                break;
        }
    }
}

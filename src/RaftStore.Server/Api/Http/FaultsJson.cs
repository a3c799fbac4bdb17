using System.Collections.Immutable;
using RaftStore.Cluster.Faults;
using RaftStore.Contracts;
using RaftStore.Node;

namespace RaftStore.Server.Api.Http;

/// <summary>Converts between the fault injector's types and the API's.</summary>
internal static class FaultsJson
{
    /// <summary>Converts a fault plan and its counts of dropped and delayed frames.</summary>
    public static NodeFaults From(FaultPlan plan, long framesDropped, long framesDelayed) =>
        new(From(plan.To), From(plan.From), plan.LogStallMs, plan.TickFactor, framesDropped, framesDelayed);

    /// <summary>Checks that a request's values are in range and do not contradict each other.</summary>
    /// <returns>The error, or null.</returns>
    public static Problem? Validate(FaultsRequest body, out FaultChange change)
    {
        change = new FaultChange(
            body.To ?? [],
            body.From ?? [],
            new LinkFault(body.Drop ?? false, body.DelayMs ?? 0),
            body.StallLogMs,
            body.TickFactor
        )
        {
            Reset = body.Reset ?? [],
        };
        bool hasPeers = change.To.Count + change.From.Count > 0;
        bool hasFault = body.Drop is not null || body.DelayMs is not null;
        string? detail = body switch
        {
            { DelayMs: < 0 or > FaultPlan.MaxDelayMs } =>
                $"'delayMs' must be a whole number from 0 to {FaultPlan.MaxDelayMs}, in milliseconds.",
            { StallLogMs: < 0 or > FaultPlan.MaxLogStallMs } =>
                $"'stallLogMs' must be a whole number from 0 to {FaultPlan.MaxLogStallMs}, in milliseconds.",
            { TickFactor: < NodeClock.MinFactor or > NodeClock.MaxFactor } =>
                "'tickFactor' must be a number from 0.1 to 10; 1 is the clock's normal speed.",
            _ when change.To.Contains("") => "'to' must be a list of member names.",
            _ when change.From.Contains("") => "'from' must be a list of member names.",
            _ when hasPeers && !hasFault =>
                "'to' and 'from' need 'drop' or 'delayMs', which say what happens to those messages.",
            _ when hasFault && !hasPeers =>
                "'drop' and 'delayMs' need 'to' or 'from', which say whose messages are affected.",
            { StallLogMs: null, TickFactor: null } when !hasPeers && change.Reset.Count == 0 =>
                "The body has no fault. Give 'to' or 'from' with 'drop' or 'delayMs', or 'stallLogMs', or 'tickFactor', or 'reset'.",
            _ => null,
        };
        return detail is null ? null : JsonBody.Invalid(detail);
    }

    private static PeerFault[] From(ImmutableSortedDictionary<string, LinkFault> faults) =>
        [.. faults.Select(fault => new PeerFault(fault.Key, fault.Value.Drops, fault.Value.DelayMs))];
}

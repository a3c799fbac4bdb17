using System.Globalization;
using RaftStore.Contracts;
using RaftStore.Node.Bootstrap;
using RaftStore.Raft;
using RaftStore.Raft.Membership;
using RaftStore.Services.Errors;

namespace RaftStore.Services.Members;

/// <summary>Validates the requests that change members, and builds their response.</summary>
internal static class MembersJson
{
    /// <summary>An instance id has 64 bits, and is written in hexadecimal.</summary>
    private const int InstanceDigits = 16;

    /// <summary>Checks a request to add or replace a member.</summary>
    /// <returns>The error, or null.</returns>
    public static Problem? Validate(AddMemberRequest body, out NewMember member)
    {
        ulong instance = 0;
        bool hasValidInstance =
            body.Instance is null
            || (
                body.Instance.Length == InstanceDigits
                && ulong.TryParse(
                    body.Instance,
                    NumberStyles.AllowHexSpecifier,
                    CultureInfo.InvariantCulture,
                    out instance
                )
            );
        Problem? problem = ValidateAddresses(body.Peer, body.Client, out string? peer);
        member = new NewMember(body.Name, peer!, body.Client, body.Promote ?? true, instance)
        {
            Placement = new Placement(body.Zone ?? "", body.LeaderPriority ?? 0),
            IsReadReplica = body.ReadReplica == true,
            IsSpare = body.Spare == true,
            ExpectedVoters = body.BootstrapExpect ?? 0,
        };
        if (!NodeName.IsValid(body.Name))
        {
            return Invalid(
                "'name' must be 1 to 63 letters, digits, '.', '_' or '-', starting with a letter or a digit."
            );
        }

        if (body.Zone is { Length: > 0 } && !NodeName.IsValid(body.Zone))
        {
            return Invalid($"'zone' is not a zone's name: {NodeName.Rule}.");
        }

        if (body.LeaderPriority is < -ServerSettings.MaxLeaderPriority or > ServerSettings.MaxLeaderPriority)
        {
            return Invalid(
                $"'leaderPriority' must be from -{ServerSettings.MaxLeaderPriority} to {ServerSettings.MaxLeaderPriority}."
            );
        }

        if (body.BootstrapExpect is < 0 or > Configuration.MaxWantedVoters)
        {
            return Invalid($"'bootstrapExpect' must be from 0 to {Configuration.MaxWantedVoters}.");
        }

        if (body.Rejoin == true && instance == 0)
        {
            return Invalid(
                "'rejoin' needs 'instance'. To replace another member, use POST /v1/cluster/members/{member}/replace."
            );
        }

        return problem ?? (hasValidInstance ? null : Invalid("'instance' must be 16 hexadecimal digits."));
    }

    /// <summary>Checks a member's new addresses. At least one address is required.</summary>
    /// <param name="normalizedPeer">The peer address in the form that the configuration stores.</param>
    /// <returns>The error, or null.</returns>
    public static Problem? ValidateAddresses(string? peer, string? client, out string? normalizedPeer)
    {
        normalizedPeer =
            peer is { Length: <= ConfigurationCodec.MaxTextLength }
            && HostPort.TryParse(peer, out HostPort address)
            && address.Port != 0
            && !address.IsEveryAddress
                ? address.ToString()
                : null;
        if (peer is not null && normalizedPeer is null)
        {
            return Invalid("'peer' must be a HOST:PORT that the other members can connect to.");
        }

        if (
            client is { Length: > 0 }
            && (client.Length > ConfigurationCodec.MaxTextLength || !ClientUrl.TryParse(client, out _))
        )
        {
            return Invalid("'client' must be http://HOST:PORT or https://HOST:PORT.");
        }

        return peer is null && client is null
            ? Invalid("Give the member's new 'peer', its new 'client', or both.")
            : null;
    }

    /// <summary>
    /// Builds the response to a membership change. <paramref name="changed"/> is the affected member.
    /// </summary>
    public static MemberChangeResponse From(ClusterId cluster, Configuration configuration, NodeId changed) =>
        new(
            changed.ToString(),
            configuration.Find(changed)?.Name,
            cluster.ToString(),
            [
                .. configuration.Members.Select(member => new MemberInfo(
                    member.Id.ToString(),
                    member.Name,
                    configuration.IsVoter(member.Id) ? "voter" : "learner",
                    member.PeerAddress,
                    member.ClientAddress,
                    member.Zone.Length == 0 ? null : member.Zone,
                    member.IsReadReplica ? true : null
                )),
            ],
            ConfigurationCodec.Encode(configuration)
        );

    private static Problem Invalid(string detail) => new(ProblemType.InvalidRequest, detail);
}

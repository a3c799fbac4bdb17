using RaftStore.Etcd;
using RaftStore.Raft.Membership;
using RaftStore.Services.Members;

namespace RaftStore.Server.Api.Etcd;

/// <summary>
/// etcd's service <c>Cluster</c>. As in etcd, the responses of this service have no revision in their header.
/// </summary>
internal sealed class EtcdClusterService(
    LocalNode node,
    KvService store,
    MemberService members,
    ServerSettings settings
)
{
    /// <summary>
    /// Lists the members. Read replicas are listed as learners, so that tools count no vote for them and auto-sync
    /// leaves them out.
    /// </summary>
    public async Task<MembersResponse> ListAsync(EtcdCall call, MemberListRequest request)
    {
        // The read only waits until this node is up to date. Its result is not used.
        if (request.Linearizable)
        {
            await call.ReadViewAsync(store);
        }

        return ToResponse(node.Members!);
    }

    /// <summary>
    /// Adds a member, which need not be running yet. The new member's peer address serves as its name until the member
    /// starts and reports its real name.
    /// </summary>
    public async Task<MemberAddResponse> AddAsync(EtcdCall call, MemberAddRequest request)
    {
        string peer = ToAddress(request.PeerUrls);
        if (node.Members!.Members.Any(member => member.PeerAddress == peer))
        {
            throw EtcdErrors.Precondition("Peer URLs already exists");
        }

        // Allow only one learner: etcd tools rely on this limit to add members one at a time.
        if (
            request.IsLearner
            && node.Members.Learners.Any(learner => learner is { AutoPromote: false, IsReadReplica: false })
        )
        {
            throw EtcdErrors.Precondition("too many learner members in cluster");
        }

        NewMember added = new(peer, peer, Client: null, AutoPromote: !request.IsLearner, Instance: 0);
        MemberChangeOutcome outcome = await members.AddAsync(call.Service, added, NodeId.None, force: true);
        MembersOrThrow(outcome);
        return new MemberAddResponse
        {
            Header = Header(),
            Member = ToMessages(outcome.Members).Find(member => member.Id == outcome.Outcome.Member.Value),
            Members = ToMessages(outcome.Members),
        };
    }

    /// <summary>Removes a member.</summary>
    public async Task<MembersResponse> RemoveAsync(EtcdCall call, MemberIdRequest request) =>
        ToResponse(MembersOrThrow(await members.RemoveAsync(call.Service, Find(request.Id), force: false)));

    /// <summary>Changes a member's peer address.</summary>
    public async Task<MembersResponse> UpdateAsync(EtcdCall call, MemberUpdateRequest request) =>
        ToResponse(
            MembersOrThrow(
                await members.MoveAsync(
                    call.Service,
                    Find(request.Id),
                    ToAddress(request.PeerUrls),
                    client: null,
                    force: true
                )
            )
        );

    /// <summary>Promotes a learner to a voter.</summary>
    public async Task<MembersResponse> PromoteAsync(EtcdCall call, MemberIdRequest request)
    {
        NodeId id = Find(request.Id);
        if (node.Members!.IsReadReplica(id))
        {
            throw EtcdErrors.Precondition("can only promote a learner member, not a read replica");
        }

        if (!node.Members.IsLearner(id))
        {
            throw EtcdErrors.Precondition("can only promote a learner member");
        }

        MemberChangeOutcome outcome = await members.PromoteAsync(call.Service, id, force: false);
        if (outcome.Outcome.Result == Node.AdminResult.NotCaughtUp)
        {
            throw EtcdErrors.Precondition("can only promote a learner member which is in sync with leader");
        }

        return ToResponse(MembersOrThrow(outcome));
    }

    private static Configuration MembersOrThrow(in MemberChangeOutcome outcome)
    {
        EtcdErrors.ThrowIfAny(outcome.Problem);
        return outcome.Members;
    }

    private static string ToAddress(List<string>? urls)
    {
        if (
            urls is [var url, ..]
            && Uri.TryCreate(url, UriKind.Absolute, out Uri? peer)
            && peer.Port > 0
            && HostPort.TryParse($"{peer.Host}:{peer.Port}", out HostPort address)
        )
        {
            return address.ToString();
        }

        throw EtcdErrors.Invalid("given member URLs are invalid");
    }

    private List<EtcdMember> ToMessages(Configuration configuration) =>
        [
            .. configuration.Members.Select(member => new EtcdMember
            {
                Id = member.Id.Value,
                Name = member.IsNameless ? null : member.Name,
                PeerUrls = [(settings.PeerTls is null ? "http://" : "https://") + member.PeerAddress],
                ClientUrls = member.ClientAddress.Length > 0 ? [member.ClientAddress] : null,
                // etcd adds a voter at once. Here it is a learner until it has caught up, but it is listed as a voter.
                IsLearner = configuration.IsLearner(member.Id) && (!member.AutoPromote || member.IsSpare),
            }),
        ];

    private NodeId Find(ulong id)
    {
        // etcd's ids have 64 bits, and ours have 32. An id that does not fit belongs to no member.
        NodeId member = new(unchecked((uint)id));
        if (member.Value != id || !node.Members!.IsMember(member))
        {
            throw EtcdErrors.MemberNotFound();
        }

        return member;
    }

    private ResponseHeader Header() => node.HeaderAt(0);

    private MembersResponse ToResponse(Configuration configuration) =>
        new() { Header = Header(), Members = ToMessages(configuration) };
}

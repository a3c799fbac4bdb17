namespace RaftStore.Node.Bootstrap;

/// <summary>
/// Turns the initial members in <c>--cluster</c> into a configuration. Only this class assigns the initial members'
/// ids.
/// </summary>
public static class InitialCluster
{
    /// <summary>
    /// Sorts the members by name (ordinal) and assigns the ids 1…n, so that the ids do not depend on the order of the
    /// list.
    /// </summary>
    /// <exception cref="ArgumentException">There is no initial member, or a name occurs twice.</exception>
    public static Configuration Create(IEnumerable<(string Name, string PeerAddress)> initialMembers)
    {
        uint id = 0;
        return new Configuration(
            initialMembers
                .OrderBy(member => member.Name, StringComparer.Ordinal)
                .Select(member => new Member(new NodeId(++id), member.Name, member.PeerAddress, ClientAddress: ""))
        );
    }

    /// <summary>The member with the given name, or null.</summary>
    public static Member? FindByName(this Configuration members, string name) =>
        members.Voters.FirstOrDefault(member => member.Name == name);

    /// <summary>
    /// True if both configurations have the same initial members at the same peer addresses. Client addresses are
    /// ignored, because <c>--cluster</c> does not specify them.
    /// </summary>
    public static bool AreEqual(Configuration one, Configuration other) =>
        ReferenceEquals(one, other) || DescribeDifference(one, other, "this", "the other") is null;

    /// <summary>Describes the first difference between two lists, for an error message.</summary>
    /// <param name="mine">The first member list.</param>
    /// <param name="theirs">The second member list.</param>
    /// <param name="me">The name to show for the node that has the first member list.</param>
    /// <param name="them">The name to show for the node that has the second member list.</param>
    /// <returns>Null if the lists are equal.</returns>
    public static string? DescribeDifference(Configuration mine, Configuration theirs, string me, string them)
    {
        foreach (Member member in mine.Voters)
        {
            Member? other = theirs.FindByName(member.Name);
            if (other is null)
            {
                return $"{me} lists {member.Name}={member.PeerAddress}, which {them} does not list";
            }

            if (!string.Equals(other.PeerAddress, member.PeerAddress, StringComparison.OrdinalIgnoreCase))
            {
                return $"{me} lists {member.Name}={member.PeerAddress}, but {them} lists {member.Name}={other.PeerAddress}";
            }
        }

        foreach (Member member in theirs.Voters)
        {
            if (mine.FindByName(member.Name) is null)
            {
                return $"{them} lists {member.Name}={member.PeerAddress}, which {me} does not list";
            }
        }

        return null;
    }
}

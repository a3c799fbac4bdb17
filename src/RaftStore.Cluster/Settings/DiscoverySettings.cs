namespace RaftStore.Cluster.Settings;

/// <summary>Reads <c>--discover</c> and <c>--bootstrap-expect</c>.</summary>
internal static class DiscoverySettings
{
    /// <summary>Where to look for nodes; null if <c>--discover</c> was not given.</summary>
    /// <exception cref="SettingsException">The value is malformed or contradicts another setting.</exception>
    public static DiscoverTarget? Target(SettingsReader reader)
    {
        if (reader.Text("discover") is not { } text)
        {
            return reader.Has("bootstrap-expect")
                ? throw new SettingsException(
                    "--bootstrap-expect needs --discover, which finds that many founders. Give both, or list the founders with --cluster.")
                : null;
        }

        foreach (string other in (string[])["cluster", "join"])
        {
            if (reader.Has(other))
            {
                throw new SettingsException($"--discover and --{other} both say where the cluster is: leave one out.");
            }
        }

        if (!reader.Has("name"))
        {
            throw new SettingsException("--name is missing: with --discover, the other nodes need it to tell this one apart.");
        }

        return DiscoverTarget.TryParse(text)
            ?? throw reader.Refuse("discover", "must be dns://NAME:PORT, such as dns://raftstore.example:7500, optionally followed by ?server=ADDRESS:PORT.");
    }

    /// <summary>How many founders to find; 0 if not given.</summary>
    /// <param name="reader">The settings.</param>
    /// <param name="most">The most founders that a cluster may have.</param>
    /// <exception cref="SettingsException">The number is out of range.</exception>
    public static int Expect(SettingsReader reader, int most) => reader.Number("bootstrap-expect", 0, 1, most);
}

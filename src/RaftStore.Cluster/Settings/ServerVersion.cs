using System.Reflection;

namespace RaftStore.Cluster.Settings;

internal static class ServerVersion
{
    /// <summary>The assembly's version, without the build metadata after the plus sign.</summary>
    public static readonly string Text = typeof(ServerVersion)
        .Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()
        ?.InformationalVersion.Split('+')[0]
        ?? "unknown";
}

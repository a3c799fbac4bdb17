using System.Reflection;

namespace RaftStore.Cluster.Settings;

/// <summary>The program's version.</summary>
internal static class ServerVersion
{
    /// <summary>The assembly's version, without the build metadata after the plus sign.</summary>
    public static readonly string Text =
        typeof(ServerVersion).Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()?.InformationalVersion.Split('+')[0] ?? "unknown";
}

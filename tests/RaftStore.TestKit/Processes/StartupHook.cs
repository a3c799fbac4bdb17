using System.Runtime.InteropServices;

/// <summary>
/// Stands for a faulty library in a process whose <c>DOTNET_STARTUP_HOOKS</c> names this assembly: SIGHUP then throws
/// on the thread pool. The runtime looks for this class by its name, outside any namespace.
/// </summary>
internal static class StartupHook
{
    public static void Initialize() =>
        GCHandle.Alloc(PosixSignalRegistration.Create(PosixSignal.SIGHUP, _ => ThreadPool.QueueUserWorkItem(Throw)));

    private static void Throw(object? state) => throw new InvalidCastException("This stands for a bug in a library.");
}

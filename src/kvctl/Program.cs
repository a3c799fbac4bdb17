using RaftStore.Kvctl;
using RaftStore.Kvctl.Terminal;

if (OperatingSystem.IsWindows() && !Console.IsOutputRedirected)
{
    // kvctl writes UTF-8, and a Windows console starts with a legacy code page.
    Console.OutputEncoding = new UTF8Encoding(false);
}

return await CommandRunner.RunAsync(args, CommandIo.OfProcess());

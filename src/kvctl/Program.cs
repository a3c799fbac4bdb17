using RaftStore.Kvctl;
using RaftStore.Kvctl.Terminal;

if (OperatingSystem.IsWindows() && !Console.IsOutputRedirected)
{
    // kvctl writes UTF-8, and a Windows console starts with a legacy code page.
    Console.OutputEncoding = new UTF8Encoding(false);
}

if (OperatingSystem.IsWindows() && Console.IsErrorRedirected)
{
    // Otherwise a log of both outputs would have two encodings.
    Console.SetError(new StreamWriter(Console.OpenStandardError(), new UTF8Encoding(false)) { AutoFlush = true });
}

return await CommandRunner.RunAsync(args, CommandIo.OfProcess());

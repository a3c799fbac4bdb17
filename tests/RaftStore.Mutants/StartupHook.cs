using System.Reflection;
using System.Runtime.CompilerServices;
using RaftStore.Mutants;
using Xunit.Runner.InProc.SystemConsole;

/// <summary>
/// The inside of a <see cref="Worker"/>. The runtime calls this class, by its name, before the <c>Main</c> of the
/// simulator or of a test assembly. It runs that program once for each line of the standard input, so the code is
/// compiled only once for all mutants.
/// </summary>
internal static class StartupHook
{
    public static void Initialize()
    {
        // A process that a test starts must not become a worker.
        Environment.SetEnvironmentVariable(Worker.HookVariable, null);
        StrongBox<string> active = new();
        AppContext.SetData(Weaver.SwitchName, active);

        // A test may replace the console.
        TextReader requests = Console.In;
        TextWriter responses = Console.Out;
        while (requests.ReadLine() is { } request)
        {
            string[] words = request.Split(' ');
            active.Value = words[0];
            int exitCode = Run(Assembly.GetEntryAssembly()!, words[1..]);
            responses.WriteLine($"{Worker.ExitLine}{exitCode}");
        }

        Environment.Exit(0);
    }

    private static int Run(Assembly program, string[] arguments)
    {
        if (program.GetName().Name == Trial.Simulator)
        {
            return (int)program.EntryPoint!.Invoke(null, [arguments])!;
        }

        return RunTests(arguments);
    }

    // The Main of a test assembly would end the process soon after it has returned.
    private static int RunTests(string[] arguments)
    {
        using ConsoleRunner runner = new(arguments);
        return runner.EntryPoint().GetAwaiter().GetResult();
    }
}

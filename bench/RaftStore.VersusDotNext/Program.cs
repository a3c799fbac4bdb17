using RaftStore.VersusDotNext;

const int FirstPort = 44100;
switch (args)
{
    case ["speed"]:
        await InDirectoryAsync(root => Speed.RunAsync(FirstPort, rounds: 5, seconds: 3, root));
        return 0;
    case ["loss", var kind, var trials]:
        await InDirectoryAsync(root => Loss.RunAsync(kind, FirstPort, int.Parse(trials), root));
        return 0;
    case ["node", var kind, var port, var place, var directory, var role]:
        await Loss.ServeAsync(kind, int.Parse(port), int.Parse(place), directory, role == "writes");
        return 0;
    default:
        Console.Error.WriteLine("Use 'speed', 'loss dotnext 20' or 'loss raftstore 20'.");
        return 2;
}

static async Task InDirectoryAsync(Func<string, Task> run)
{
    string parent = Environment.GetEnvironmentVariable("BENCH_DIR") ?? Path.GetTempPath();
    string root = Directory.CreateDirectory(Path.Combine(parent, $"raftstore-versus-{Guid.NewGuid():n}")).FullName;
    try
    {
        await run(root);
    }
    finally
    {
        Directory.Delete(root, recursive: true);
    }
}

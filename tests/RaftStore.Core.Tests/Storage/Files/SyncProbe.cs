using RaftStore.Raft;
using RaftStore.Raft.State;
using RaftStore.Storage.Files;
using RaftStore.Storage.Tests.Wal;
using RaftStore.Storage.Wal;
using Xunit.Runner.InProc.SystemConsole;

namespace RaftStore.Storage.Tests.Files;

/// <summary>
/// The entry point of the test assembly. With the arguments <c>sync-probe DIRECTORY</c> it writes a log on a real disk,
/// syncs after each batch and reports each as durable, so that a tracer can make its system calls fail. With any others
/// it runs the tests.
/// </summary>
internal static class SyncProbe
{
    public const int BatchCount = 5;

    private static async Task<int> Main(string[] arguments) =>
        arguments is ["sync-probe", var directory] ? Run(directory) : await ConsoleRunner.Run(arguments);

    private static int Run(string directory)
    {
        try
        {
            using WriteAheadLog log = WriteAheadLog.Open(
                new PosixFileSystem(),
                directory,
                new ClusterId(1),
                LogDriver.Small,
                EntryId.Zero,
                out _
            );
            Console.WriteLine("opened");
            log.Append(new PersistRequest { Token = new PersistToken(0), HardState = new HardState(1, N1) });
            Console.WriteLine("voted");
            for (int index = 1; index <= BatchCount; index++)
            {
                log.Append(
                    new PersistRequest { Token = new PersistToken(index), Batches = [LogDriver.Batch(index, 1)] }
                );
                log.Sync();
                Console.WriteLine($"durable {index}");
            }

            return 0;
        }
        catch (StorageIoException failure)
        {
            Console.WriteLine($"failed: {failure.Message}");
            return 4;
        }
    }
}

using RaftStore.Kvctl;
using RaftStore.Kvctl.Terminal;

return await CommandRunner.RunAsync(args, CommandIo.OfProcess());

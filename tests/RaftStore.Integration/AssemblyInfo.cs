using System.Runtime.Versioning;

// One test at a time: some measure processor time and memory.
[assembly: CollectionBehavior(DisableTestParallelization = true)]

// Linux only, like the server.
[assembly: SupportedOSPlatform("linux")]

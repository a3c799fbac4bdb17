using System.Runtime.Versioning;
using Xunit.Sdk;
using Xunit.v3;

// One test at a time: some measure processor time and memory.
[assembly: Parallelization(Mode = ParallelMode.None)]

// These tests use the signals and tools of Linux.
[assembly: SupportedOSPlatform("linux")]

using System.Runtime.Versioning;
using RaftStore.Server.Tests;
using Xunit.v3;

// These tests mostly wait: for processes, elections and timers. So eight classes at a time are not too many for two
// cores. The collections that need the process or the machine for themselves run after all others.
[assembly: Parallelization(MaxThreads = 8)]
[assembly: TestCollectionOrderer<LongestFirstOrderer>]

// These tests use the signals and tools of Linux.
[assembly: SupportedOSPlatform("linux")]

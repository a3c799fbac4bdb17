using System.Runtime.Versioning;
using Xunit.v3;

// Each test has its own cluster and mostly waits: for processes, elections and timers. So three classes at a time are not too many for two cores. The
// collection "Exclusive" runs after all others.
[assembly: Parallelization(MaxThreads = 3)]

// These tests use the signals and tools of Linux.
[assembly: SupportedOSPlatform("linux")]

[assembly: AssemblyFixture(typeof(SharedCluster))]

using System.Runtime.Versioning;
using Xunit.v3;

// These tests mostly wait, for other programs and for timers.
[assembly: Parallelization(MaxThreads = 3)]

// These tests use the signals and tools of Linux.
[assembly: SupportedOSPlatform("linux")]

// Every test starts real processes.
[assembly: Trait("Speed", "Slow")]

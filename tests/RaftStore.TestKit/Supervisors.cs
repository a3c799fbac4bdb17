using RaftStore.Node.Supervision;

namespace RaftStore.TestKit;

/// <summary>Supervisors for tests of single parts.</summary>
public static class Supervisors
{
    /// <summary>
    /// A supervisor that hides nothing: any failure ends the test run, as an unhandled exception does.
    /// </summary>
    /// <param name="time">Null for the real clock.</param>
    public static Supervisor Strict(TimeProvider? time = null) => new(time, End, (_, failure) => End(failure));

    /// <summary>A supervisor that passes on every failure, fatal or not.</summary>
    public static Supervisor Reporting(Action<Exception> report, TimeProvider? time = null) =>
        new(time, report, (_, failure) => report(failure));

    private static void End(Exception failure) =>
        Environment.FailFast("A job has failed in a test that expects no failure.", failure);
}

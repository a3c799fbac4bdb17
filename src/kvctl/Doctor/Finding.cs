namespace RaftStore.Kvctl.Doctor;

/// <summary>How serious a finding is, in ascending order.</summary>
internal enum Severity
{
    /// <summary>The check passed.</summary>
    Ok,

    /// <summary>The check lacked the data that it needs.</summary>
    Skipped,

    /// <summary>The cluster works, but is at risk.</summary>
    Warning,

    /// <summary>Something is already failing.</summary>
    Error,
}

/// <summary>One result of a check.</summary>
/// <param name="Message">What was found, in whole sentences.</param>
/// <param name="Advice">What to do; null only if the check passed.</param>
/// <param name="Member">The member that the finding is about; null for the whole cluster.</param>
internal sealed record Finding(Severity Severity, string Message, string? Advice, string? Member = null)
{
    /// <summary>The name of the check. <see cref="DoctorReport"/> sets it.</summary>
    public string Check { get; init; } = "";

    /// <summary>A check's summary. The summary is shown only if the check has no other finding.</summary>
    public static Finding Ok(string message) => new(Severity.Ok, message, Advice: null);

    public static Finding Skipped(string message, string advice) => new(Severity.Skipped, message, advice);

    public static Finding Warning(string message, string advice, string? member = null) => new(Severity.Warning, message, advice, member);

    public static Finding Error(string message, string advice, string? member = null) => new(Severity.Error, message, advice, member);
}

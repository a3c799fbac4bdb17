namespace RaftStore.Cluster.Tls;

/// <summary>Log lines about certificates: event ids 2700 to 2799.</summary>
internal static partial class SecurityLog
{
    [LoggerMessage(2700, LogLevel.Information, "The certificate for {Purpose} is {Subject}, valid until {NotAfter:u}")]
    public static partial void CertificateInUse(ILogger log, string purpose, string subject, DateTime notAfter);

    [LoggerMessage(
        2702,
        LogLevel.Warning,
        "{Expiry}. Its files are {Files}; docs/three-nodes-with-tls.md says how to replace them"
    )]
    public static partial void CertificateExpires(ILogger log, string expiry, string files);

    [LoggerMessage(2703, LogLevel.Error, "The audit log {Path} cannot be written: {Why}")]
    public static partial void AuditFailed(ILogger logger, string path, string why);

    [LoggerMessage(
        2701,
        LogLevel.Error,
        "The new certificate for {Purpose} in {Path} cannot be used, so the old one and the old CAs stay: {Why}"
    )]
    public static partial void CertificateRefused(ILogger log, string purpose, string path, string why);

    [LoggerMessage(
        2704,
        LogLevel.Warning,
        "The certificate for {Purpose} in {Path} is likely to be refused. It {Fault}"
    )]
    public static partial void CertificateFaulty(ILogger log, string purpose, string path, string fault);

    [LoggerMessage(
        2706,
        LogLevel.Warning,
        "Refused the client at {Address} ({Suppressed} others since the last such line). Its certificate {Fault}"
    )]
    public static partial void ClientRefused(ILogger log, string? address, int suppressed, string fault);

    [LoggerMessage(2707, LogLevel.Information, "Loaded {Path}. Lists: {Lists}, revoked certificates: {Revoked}")]
    public static partial void RevocationsInUse(ILogger log, string path, int lists, int revoked);

    [LoggerMessage(2708, LogLevel.Warning, "{Problem}")]
    public static partial void RevocationsFaulty(ILogger log, string problem);
}

using RaftStore.Client;
using RaftStore.Cluster.Diagnostics;
using RaftStore.Contracts.Tls;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Sessions;

/// <summary>Prints a failed request's outcome, its cause and a hint, and chooses the exit code.</summary>
internal static class RequestErrors
{
    /// <summary>
    /// Rewrites error messages for kvctl's users. HTTP API parameters become kvctl options, and sentences about an
    /// unknown outcome are dropped, because <see cref="OutcomeOf"/> says that already.
    /// </summary>
    private static readonly (string Api, string Kvctl)[] Translations =
    [
        ("?force=true", "--force"),
        ("?trust=true", "--trust-state"),
        ("consistency=stale", "--consistency stale"),
        ("GET /v1/cluster/settings", "kvctl settings"),
        ("GET /v1/quotas", "kvctl quota list"),
        ("Give 'prefix' or 'prefix64', with", "Give a prefix with"),
        ("GET /v1/cluster", "kvctl member list"),
        (" in RaftStore-Cluster", ""),
        ("a majority of the nodes cannot be reached.", "a majority of the nodes cannot be reached (see kvctl status)."),
        (": it may have been applied, or may still be. Read the key before you write again", ""),
        ("The write may have been applied. ", ""),
        ("the option ClusterId", "--cluster-id"),
        ("'peer' must", "--peer must"),
        ("'client' must", "--client must"),
    ];

    public static int Report(CommandIo io, bool isJson, string command, RaftStoreException failure)
    {
        if (isJson)
        {
            string outcome = failure.MayHaveBeenApplied() ? "unknown" : "not-applied";
            ErrorOutput error = new(
                failure.Message,
                outcome,
                failure.Status,
                failure.Type,
                failure.Detail,
                failure.Leader
            );
            io.Error.WriteLine(Json.Serialize(error, SessionJson.Default.ErrorOutput));
        }
        else
        {
            io.Say(
                $"kvctl: {command}: {OutcomeOf(command, failure)}{TerminalEscaper.Line(ReasonOf(failure))}{Advice(command, failure)}"
            );
        }

        return CodeOf(failure);
    }

    public static int CodeOf(RaftStoreException failure) =>
        failure switch
        {
            { Outcome: not WriteOutcome.NotApplied } => ExitCode.Unknown,
            { Code: RaftStoreErrorCode.WrongCluster or RaftStoreErrorCode.TimeInDoubt } => ExitCode.Usage,
            { IsDenied: true } => ExitCode.Denied,
            { Status: 409 or 412 } => ExitCode.ConditionFailed,

            // A 404 without an error type is not the API's answer that something does not exist.
            { Status: 404, Type: null } => ExitCode.Unavailable,
            { Status: 404 } => ExitCode.NotFound,
            { Status: >= 400 and < 500 and not (408 or 429) } => ExitCode.Usage,
            _ => ExitCode.Unavailable,
        };

    private static string OutcomeOf(string command, RaftStoreException failure)
    {
        if (failure.MayHaveBeenApplied())
        {
            return "outcome unknown: it may have been applied, or may still be, "
                + $"so {HowToVerify(command)} before you repeat it. ";
        }

        bool isWrite =
            command
                is "put"
                    or "del"
                    or "compact"
                    or "settings set"
                    or "transfer"
                    or "txn"
                    or "import"
                    or "copy"
                    or "lease grant"
                    or "lease revoke"
                    or "edit"
                    or "undo"
                    or "revert"
                    or "upgrade finalize"
                    or "quota set"
                    or "quota delete"
            || (command.StartsWith("member ") && command != "member list");
        return isWrite ? "not applied. " : "";
    }

    private static string HowToVerify(string command) =>
        command switch
        {
            "transfer" => "check who leads (kvctl status)",
            "upgrade finalize" => "check the rules version (kvctl status -o json)",
            "compact" => "check the compacted revision (kvctl status -o json)",
            "undo" or "revert" => "check the newest change (kvctl log)",
            "settings set" => "check the settings (kvctl settings)",
            "quota set" or "quota delete" => "check the quotas (kvctl quota list)",
            "retention set" or "retention delete" => "look at kvctl retention list",
            "lease grant" or "lease revoke" => "look at kvctl lease list",
            "auth apply" or "issuer add" or "issuer map" or "issuer unmap" or "issuer delete" =>
                "check the result (kvctl auth export)",
            "auth enable" or "auth disable" => "look at kvctl auth status",
            "user password" => "try the new password (kvctl login)",
            _ when command.Split(' ') is [("user" or "role" or "token") and var kind, _] =>
                $"look at kvctl {kind} list",
            _ when command.StartsWith("member ") => "check the members (kvctl member list)",
            _ => "read the key",
        };

    /// <summary>Returns the server's error message if there is one, otherwise the client-side error.</summary>
    private static string ReasonOf(RaftStoreException failure)
    {
        string detail = failure is { Status: >= 300, Detail.Length: > 0 } ? failure.Detail : failure.Message;
        foreach ((string api, string kvctl) in Translations)
        {
            detail = detail.Replace(api, kvctl);
        }

        return detail.TrimEnd('.') + ".";
    }

    private static string Advice(string command, RaftStoreException failure) =>
        failure switch
        {
            { Code: RaftStoreErrorCode.Compacted or RaftStoreErrorCode.TimeInDoubt }
                when command is "log" or "history" => " Without --since and --until, the log shows all that is left.",
            { Code: RaftStoreErrorCode.Compacted } when command == "revert" =>
                " If the nodes take backups, add --from-backup with their --backup-to.",
            { Code: RaftStoreErrorCode.Compacted } when command == "undo" =>
                " An undo needs the revision before it. If a retention has that, add --prefix. Or see kvctl revert --from-backup.",
            { Code: RaftStoreErrorCode.ConditionFailed } when command == "undo" =>
                " To take back the later changes too, use kvctl revert.",
            { Status: 403 } when command == "undo" => " With --prefix, you may be able to undo a part of the revision.",
            { Status: 413 or 507 } when command is "undo" or "revert" =>
                " Before you delete keys, save the old values: kvctl export PREFIX --at LAST_GOOD_REVISION >FILE.",
            { Status: 413 } when command == "del" =>
                " A deletion is one revision, so delete longer prefixes one by one.",
            { Status: 414 } => " The key is too long for a URL; use kvctl txn.",
            { Code: RaftStoreErrorCode.WrongCluster, Status: not null } =>
                " Correct --endpoints or --cluster-id. After a restore, log in with --endpoints, and then repeat kvctl context add.",
            { Code: RaftStoreErrorCode.WrongCluster } => " Correct --endpoints, or name the cluster with --cluster-id.",
            _ when failure.GetBaseException() is CertificateRefusedException refusal => Advice(refusal),
            _ when AttemptResult.IsClientRefused(failure) => " Check --cert and --key.",
            { InnerException: HttpRequestException { HttpRequestError: HttpRequestError.SecureConnectionError } } => "",
            { InnerException: HttpRequestException { HttpRequestError: HttpRequestError.ResponseEnded } } =>
                " If the cluster uses TLS, use https://. If it asks for client certificates, check --cert; the node's log says why it refuses one.",
            { Status: 401 } => " Use kvctl login NAME, or --user, --token-file or --cert.",
            { Status: null, Outcome: WriteOutcome.NotApplied } =>
                " Is the cluster up, and are these its addresses (--endpoints)?",
            _ => "",
        };

    private static string Advice(CertificateRefusedException refusal) =>
        refusal switch
        {
            { IsExpired: true } => " " + Diagnosis.RenewCertificate,
            { IsForAnotherHost: true } =>
                " Use a host name from the certificate, or issue a new one with tls init --hosts.",
            _ => " Give the cluster's CA certificate with --cacert, in one file with any intermediate ones.",
        };
}

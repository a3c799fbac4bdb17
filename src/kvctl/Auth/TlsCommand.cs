using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Auth;

/// <summary>
/// <c>kvctl tls init</c> and <c>tls client</c>: create a small CA, and issue certificates for nodes and users.
/// </summary>
internal static class TlsCommand
{
    private const int CaYears = 10;

    private const int MaxDays = 3650;
    private const int SerialNumberBytes = 16;

    /// <summary>The extended key usage serverAuth (RFC 5280).</summary>
    private static readonly Oid ServerAuth = new("1.3.6.1.5.5.7.3.1");

    /// <summary>The extended key usage clientAuth.</summary>
    private static readonly Oid ClientAuth = new("1.3.6.1.5.5.7.3.2");

    /// <summary>Certificates are backdated by this much, to allow for clock skew.</summary>
    private static readonly TimeSpan ClockSkew = TimeSpan.FromHours(1);

    /// <summary>Issues the certificates of one node or user.</summary>
    private delegate void IssueAction(Session session, X509Certificate2 ca, string directory, string name, int days);

    public static Command Create()
    {
        TextOption hosts = SharedOptions.Text(
            "--hosts",
            "HOST,…",
            "localhost,127.0.0.1,::1",
            "Names and IP addresses by which clients reach the nodes, separated by commas."
        );
        Command init = CreateIssuing(
            "init",
            "A node's --name.",
            "Creates a CA and certificates for nodes. The CA is ca.crt and ca.key. Each node gets NAME.crt for its "
                + "clients, and NAME-peer.crt for the other nodes. Files that exist stay, so run it again for new "
                + "nodes; to renew a certificate, delete it first and give --hosts again. Keep ca.key in a safe "
                + "place: it can issue certificates that the whole cluster trusts.",
            (session, ca, directory, name, days) =>
            {
                Issue(
                    session,
                    ca,
                    Path.Combine(directory, name),
                    name,
                    [name, .. hosts.GetValue(session)!.Split(',')],
                    days,
                    ServerAuth
                );

                // A node both accepts and dials peer connections, so that certificate needs both usages.
                Issue(session, ca, Path.Combine(directory, name + "-peer"), name, [name], days, ServerAuth, ClientAuth);
            }
        );
        init.Add(hosts);
        return new Command("tls", "Creates a CA, and certificates for nodes and users.")
        {
            init,
            CreateIssuing(
                "client",
                "The user's name.",
                "Issues client certificates (NAME.crt). They are signed by the CA that kvctl tls init created. No node can use them.",
                (session, ca, directory, name, days) =>
                    Issue(session, ca, Path.Combine(directory, name), name, [], days, ClientAuth)
            ),
        };
    }

    /// <summary>Creates a subcommand that issues certificates for each of its NAME arguments.</summary>
    private static Command CreateIssuing(string verb, string nameDescription, string description, IssueAction issue)
    {
        var directory = new TextArgument("DIRECTORY", "The directory of the certificates; created if missing.");
        var names = new Argument<string[]>("NAME") { Description = nameDescription, Arity = ArgumentArity.OneOrMore };
        var days = new NumberOption<int>("--days", "How long the certificates are valid.", 365)
        {
            HelpName = "DAYS",
            Min = 1,
            Max = MaxDays,
        };
        var command = new Command(verb, description) { directory, names, days };
        command.SetAction(isWrite: false, (session, _) =>
        {
            int validDays = days.GetRequiredValue(session);
            IssueAll(session, directory.GetValue(session), session.Parsed.GetValue(names)!, validDays, issue);
            return Task.FromResult(ExitCode.Ok);
        });
        return command;
    }

    /// <summary>Loads or creates the CA in a directory, and calls <paramref name="issue"/> for each name.</summary>
    private static void IssueAll(Session session, string directory, string[] names, int days, IssueAction issue)
    {
        try
        {
            Directory.CreateDirectory(directory);
            using X509Certificate2 ca = LoadOrCreateCa(directory);
            foreach (string name in names)
            {
                if (Uri.CheckHostName(name) == UriHostNameType.Unknown)
                {
                    throw new UsageException(
                        $"'{name}' cannot be in a certificate: use letters, digits, dots and hyphens"
                    );
                }

                issue(session, ca, directory, name, days);
            }

            session.Print($"{Path.Combine(directory, "ca.crt")} and certificates for {string.Join(", ", names)}\n");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or CryptographicException)
        {
            string reason = Directory.Exists(directory) ? e.Message : FileErrors.Of(directory, e);
            throw new UsageException($"DIRECTORY '{directory}' cannot be used: {reason}");
        }
    }

    private static X509Certificate2 LoadOrCreateCa(string directory)
    {
        string path = Path.Combine(directory, "ca");

        // A key without its certificate may be the only copy, so it is never replaced.
        if (!File.Exists(path + ".crt") && !File.Exists(path + ".key"))
        {
            using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
            CertificateRequest request = new("CN=RaftStore CA", key, HashAlgorithmName.SHA256);
            request.CertificateExtensions.Add(
                X509BasicConstraintsExtension.CreateForCertificateAuthority(pathLengthConstraint: 0)
            );
            request.CertificateExtensions.Add(
                new X509KeyUsageExtension(X509KeyUsageFlags.KeyCertSign | X509KeyUsageFlags.CrlSign, critical: true)
            );
            request.CertificateExtensions.Add(
                new X509SubjectKeyIdentifierExtension(request.PublicKey, critical: false)
            );
            DateTimeOffset from = DateTimeOffset.UtcNow - ClockSkew;
            using X509Certificate2 certificate = request.CreateSelfSigned(from, from.AddYears(CaYears));
            Save(path, certificate, key);
        }

        try
        {
            return X509Certificate2.CreateFromPemFile(path + ".crt", path + ".key");
        }
        catch (ArgumentException)
        {
            throw new UsageException($"{path}.key is not the key of {path}.crt");
        }
        catch (CryptographicException e)
        {
            throw new UsageException($"{path}.crt or {path}.key is damaged: {e.Message}");
        }
    }

    /// <summary>
    /// Writes a certificate and its key to <c>PATH.crt</c> and <c>PATH.key</c>, unless the certificate exists.
    /// </summary>
    private static void Issue(
        Session session,
        X509Certificate2 ca,
        string path,
        string name,
        IEnumerable<string> hosts,
        int days,
        params Oid[] usages
    )
    {
        if (File.Exists(path + ".crt"))
        {
            session.Note($"tls: {path}.crt stays as it is. To replace it, delete it first");
            return;
        }

        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        CertificateRequest request = new($"CN={name}", key, HashAlgorithmName.SHA256);
        SubjectAlternativeNameBuilder alternatives = new();
        foreach (string host in hosts)
        {
            if (IPAddress.TryParse(host, out IPAddress? address))
            {
                alternatives.AddIpAddress(address);
            }
            else
            {
                alternatives.AddDnsName(host);
            }
        }

        if (hosts.Any())
        {
            request.CertificateExtensions.Add(alternatives.Build());
        }

        request.CertificateExtensions.Add(X509BasicConstraintsExtension.CreateForEndEntity(critical: true));
        request.CertificateExtensions.Add(
            new X509KeyUsageExtension(X509KeyUsageFlags.DigitalSignature, critical: true)
        );
        request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension([.. usages], critical: false));
        request.CertificateExtensions.Add(
            X509AuthorityKeyIdentifierExtension.CreateFromCertificate(
                ca,
                includeKeyIdentifier: true,
                includeIssuerAndSerial: false
            )
        );

        // A certificate's validity period must lie within that of its CA.
        DateTimeOffset from = DateTimeOffset.UtcNow - ClockSkew;
        DateTimeOffset until = DateTimeOffset.UtcNow.AddDays(days);
        try
        {
            using X509Certificate2 certificate = request.Create(
                ca,
                from > ca.NotBefore ? from : ca.NotBefore,
                until < ca.NotAfter ? until : ca.NotAfter,
                RandomNumberGenerator.GetBytes(SerialNumberBytes)
            );
            Save(path, certificate, key);
        }
        catch (ArgumentException)
        {
            throw new UsageException(
                $"ca.crt cannot sign {path}.crt. It must be a CA certificate that is valid now, with an ECDSA key"
            );
        }
    }

    /// <summary>
    /// Writes the private key before the certificate, so that no certificate exists without its key. Only the file's
    /// owner can read the key.
    /// </summary>
    private static void Save(string path, X509Certificate2 certificate, ECDsa key)
    {
        using (StreamWriter writer = new(LocalDisk.CreateSecret(path + ".key")))
        {
            writer.WriteLine(key.ExportPkcs8PrivateKeyPem());
        }

        File.WriteAllText(path + ".crt", certificate.ExportCertificatePem() + "\n");
    }
}

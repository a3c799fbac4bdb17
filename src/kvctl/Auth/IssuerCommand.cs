using RaftStore.Client;
using RaftStore.Contracts;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Auth;

/// <summary>
/// <c>kvctl issuer</c>: manages the issuers whose JWTs the cluster accepts, and the rules that map claims to users.
/// </summary>
internal static class IssuerCommand
{
    public static Command Create() =>
        new(
            "issuer",
            "Manages issuers, whose JWTs are logins. Kubernetes, Vault, a CI system or your single sign-on can be one."
        )
        {
            CreateList(),
            CreateAdd(),
            CreateMap(),
            CreateUnmap(),
            AuthDeleteCommand.Create("issuer", (client, name, cancellationToken) =>
                client.DeleteIssuerAsync(name, cancellationToken)
            ),
        };

    private static TextArgument Name() => new("NAME", "The issuer's name in this cluster.");

    private static Command CreateList()
    {
        var command = new Command("list", "Lists the issuers, with their keys and their numbered rules.");
        command.SetAction(isWrite: false, async (session, cancellationToken) =>
        {
            IssuerList list = await session.Client.Auth.ListIssuersAsync(cancellationToken);
            foreach (IssuerInfo issuer in list.Issuers)
            {
                session.Print(issuer, ApiJson.Default.IssuerInfo, Describe(issuer));
            }

            if (list.Issuers.Count == 0)
            {
                session.Note("there are no issuers. Add one with kvctl issuer add");
            }

            return ExitCode.Ok;
        });
        return command;
    }

    private static Command CreateAdd()
    {
        TextArgument name = Name();
        var url = new TextOption(
            "--issuer",
            "URL",
            "The claim iss of its tokens. By default, the keys are discovered there."
        )
        {
            Required = true,
        };
        Option<string[]> audiences = SharedOptions.Repeatable(
            "--audience",
            "AUD",
            "What a token's claim aud must contain."
        );
        var keysUrl = new TextOption(
            "--jwks-url",
            "URL",
            "Where the nodes fetch the keys, if not where the issuer's discovery document says."
        );
        var keysFile = new TextOption(
            "--jwks-file",
            "FILE",
            "A fixed key set, for an issuer that the nodes cannot reach."
        );
        var ca = new TextOption(
            "--ca",
            "FILE",
            "The CAs of the issuer's servers, in PEM. Default: those that the nodes' systems trust."
        );
        var clientId = new TextOption(
            "--client-id",
            "ID",
            "Lets people sign on to the dashboard, which is this public client of the issuer."
        );
        Option<string[]> scopes = SharedOptions.Repeatable(
            "--scope",
            "SCOPE",
            "A scope that the dashboard asks for, besides openid and profile."
        );
        var command = new Command(
            "add",
            "Adds an issuer, or replaces its settings. Its rules stay. Its tokens work once kvctl issuer map has added a rule."
        )
        {
            name,
            url,
            audiences,
            keysUrl,
            keysFile,
            ca,
            clientId,
            scopes,
        };
        command.SetAction(isWrite: true, async (session, cancellationToken) =>
        {
            byte[]? keys = await ReadAsync(session, keysFile, cancellationToken);
            byte[]? authorities = await ReadAsync(session, ca, cancellationToken);
            IssuerSettings wanted = new(
                name.GetValue(session),
                url.GetValue(session)!,
                session.Parsed.GetValue(audiences),
                keysUrl.GetValue(session),
                ParseKeys(keys),
                authorities is null ? null : Encoding.UTF8.GetString(authorities),
                clientId.GetValue(session),
                session.Parsed.GetValue(scopes)
            );
            return await ChangeAsync(
                session,
                wanted.Name,
                old => wanted with { Rules = old?.Rules },
                cancellationToken
            );
        });
        return command;
    }

    private static Command CreateMap()
    {
        TextArgument name = Name();
        Option<string[]> claims = SharedOptions.Repeatable(
            "--claim",
            "POINTER=VALUE",
            "A claim that must match, such as /sub=ci. A * after the value matches any rest."
        );
        claims.Required = true;
        claims.AllowMultipleArgumentsPerToken = true;

        // This option hides the global one, so the caller of this command needs a login, a token or a certificate.
        var user = new TextOption(
            "--user",
            "USER",
            "The user as which matching tokens act. The first matching rule counts."
        );
        Option<string[]> roles = SharedOptions.Repeatable(
            "--role",
            "ROLE",
            "Instead of --user: a role for the people who sign on with these claims."
        );
        var command = new Command("map", "Adds a rule that maps claims to a user, or to people's roles.")
        {
            name,
            claims,
            user,
            roles,
        };
        command.SetAction(isWrite: true, (session, cancellationToken) =>
        {
            ClaimRule rule = new(
                ParseClaims(session.Parsed.GetValue(claims)!),
                user.GetValue(session),
                session.Parsed.GetValue(roles)
            );
            if (rule is { User: null, Roles: null or [] } or { User: not null, Roles.Count: > 0 })
            {
                throw new UsageException("give either --user, for tokens, or --role, for people who sign on");
            }

            return ChangeAsync(
                session,
                name.GetValue(session),
                old => old is null ? null : WithRule(old, rule),
                cancellationToken
            );
        });
        return command;
    }

    private static Command CreateUnmap()
    {
        TextArgument name = Name();
        var number = new Argument<int>("RULE") { Description = "The rule's number in kvctl issuer list." };
        var command = new Command("unmap", "Removes a rule. What it has allowed ends at once.") { name, number };
        command.SetAction(isWrite: true, async (session, cancellationToken) =>
        {
            string issuer = name.GetValue(session);
            IssuerList list = await session.Client.Auth.ListIssuersAsync(cancellationToken);

            // The list numbers the rules from 1.
            if (Find(list, issuer)?.Rules?.ElementAtOrDefault(session.Parsed.GetValue(number) - 1) is not { } rule)
            {
                session.Note($"there is no issuer '{issuer}' with such a rule. See kvctl issuer list");
                return ExitCode.NotFound;
            }

            // The numbers may shift before a retry, so the rule is found by its content.
            return await ChangeAsync(
                session,
                issuer,
                old => old is null ? null : WithoutRule(old, rule),
                cancellationToken
            );
        });
        return command;
    }

    /// <summary>
    /// Reads an issuer, changes it, and writes it back. Starts again if somebody else has changed anything in between.
    /// </summary>
    /// <param name="change">
    /// Gets the issuer, or null if there is none. Returns the new settings, or null to report a missing issuer.
    /// </param>
    private static async Task<int> ChangeAsync(
        Session session,
        string name,
        Func<IssuerSettings?, IssuerSettings?> change,
        CancellationToken cancellationToken
    )
    {
        while (true)
        {
            IssuerList list = await session.Client.Auth.ListIssuersAsync(cancellationToken);
            if (change(Find(list, name)) is not { } changed)
            {
                session.Note($"there is no issuer '{name}'. Add it with kvctl issuer add");
                return ExitCode.NotFound;
            }

            try
            {
                ApplyAccessRequest request = new(new AccessFile(Issuers: [changed]), Revision: list.Revision);
                session.Warn((await session.Client.Auth.ApplyAsync(request, cancellationToken)).Warnings);
                session.Print(new(name), ApiJson.Default.NameResponse, $"{name} saved\n");
                return ExitCode.Ok;
            }
            catch (RaftStoreException conflict) when (conflict.Status == 412)
            {
                // Precondition Failed: the access rules have changed since they were read. Read them again.
            }
        }
    }

    private static IssuerSettings? Find(IssuerList list, string name) =>
        list.Issuers.FirstOrDefault(issuer => issuer.Settings.Name == name)?.Settings;

    /// <summary>
    /// Adds a rule, unless it exists. Rules are compared by their descriptions, because record equality would compare
    /// their collections by reference.
    /// </summary>
    private static IssuerSettings WithRule(IssuerSettings issuer, ClaimRule rule)
    {
        IReadOnlyList<ClaimRule> rules = issuer.Rules ?? [];
        return rules.Any(other => Describe(other) == Describe(rule))
            ? issuer
            : issuer with
            {
                Rules = [.. rules, rule],
            };
    }

    private static IssuerSettings WithoutRule(IssuerSettings issuer, ClaimRule rule) =>
        issuer with
        {
            Rules = [.. (issuer.Rules ?? []).Where(other => Describe(other) != Describe(rule))],
        };

    private static async Task<byte[]?> ReadAsync(
        Session session,
        TextOption option,
        CancellationToken cancellationToken
    ) =>
        option.GetValue(session) is { } path
            ? await InputFile.ReadAsync("the file", option.Name, path, session.Io.Input, cancellationToken)
            : null;

    private static JsonElement? ParseKeys(byte[]? json)
    {
        try
        {
            return json is null ? null : JsonElement.Parse(json);
        }
        catch (JsonException)
        {
            throw new UsageException("--jwks-file must be a JSON Web Key Set: {\"keys\": [...]}");
        }
    }

    private static Dictionary<string, string> ParseClaims(string[] texts)
    {
        Dictionary<string, string> claims = [];
        foreach (string text in texts)
        {
            if (text.Split('=', 2) is not [['/', ..] path, string value])
            {
                throw new UsageException(
                    $"--claim '{text}' is not POINTER=VALUE, such as /sub=ci or /kubernetes.io/namespace=shop"
                );
            }

            if (!claims.TryAdd(path, value))
            {
                throw new UsageException($"--claim names {path} twice. To accept either value, add two rules");
            }
        }

        return claims;
    }

    private static string Describe(ClaimRule rule)
    {
        string claims = string.Join(
            " and ",
            rule.Claims.Select(claim => $"{claim.Key}={claim.Value}").Order(StringComparer.Ordinal)
        );
        return rule.User is null
            ? $"{claims} -> people with the roles {string.Join(", ", rule.Roles ?? [])}"
            : $"{claims} -> user {rule.User}";
    }

    private static string Describe(IssuerInfo issuer)
    {
        IssuerSettings settings = issuer.Settings;
        string source = settings.Jwks is null ? $"from {settings.JwksUrl ?? "discovery"}" : "fixed";
        List<(string Label, string? Text)> lines =
        [
            ("issuer", settings.Issuer),
            ("audience", settings.Audiences is null ? null : string.Join(", ", settings.Audiences)),
            ("client id", settings.ClientId),
            (
                "keys",
                issuer.KeyIds.Count == 0
                    ? "none yet"
                    : $"{issuer.KeyIds.Count}, {source}: {string.Join(", ", issuer.KeyIds)}"
            ),
            ("error", issuer.Failure),
            .. (settings.Rules ?? []).Select((rule, index) => ($"rule {index + 1}", (string?)Describe(rule))),
        ];
        return $"{settings.Name}\n"
            + string.Concat(
                lines.Where(line => line.Text is not null).Select(line => $"  {line.Label, -10}{line.Text}\n")
            );
    }
}

using RaftStore.Contracts;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Auth;

/// <summary><c>kvctl role</c>: lists, sets and deletes roles.</summary>
internal static class RoleCommand
{
    private const string KeysHelp = "A key, or a prefix with * after it: 'app/*'.";

    public static Command Create() =>
        new("role", "Manages roles, which grant permissions to users and tokens.")
        {
            CreateList(),
            CreateSet(),
            AuthDeleteCommand.Create("role", (client, name, cancellationToken) =>
                client.DeleteRoleAsync(name, cancellationToken)
            ),
        };

    private static Command CreateList() =>
        AuthListCommand.Create(
            "Lists the roles and their permissions.",
            (client, cancellationToken) => client.ListRolesAsync(cancellationToken),
            ToJson,
            ["name", "keys", "cluster"],
            role =>
                [
                    role.Name,
                    string.Join(
                        ", ",
                        role.Permissions.Select(permission => $"{permission.Access} {KeysOf(permission)}")
                    ),
                    string.Join(", ", role.Admin),
                ]
        );

    private static Command CreateSet()
    {
        var name = new TextArgument("NAME", "The role's name.");
        Option<string[]> read = SharedOptions.Repeatable("--read", "KEYS", $"Allows reading. {KeysHelp}");
        Option<string[]> write = SharedOptions.Repeatable("--write", "KEYS", $"Allows writing. {KeysHelp}");
        Option<string[]> both = SharedOptions.Repeatable(
            "--readwrite",
            "KEYS",
            $"Allows reading and writing. {KeysHelp}"
        );
        Option<string[]> admin = SharedOptions.Repeatable(
            "--admin",
            "PERMISSION",
            "Allows administration: members, settings, auth, snapshot, metrics or faults."
        );
        var command = new Command("set", "Creates a role, or replaces all its permissions.")
        {
            name,
            read,
            write,
            both,
            admin,
        };
        command.SetAction(isWrite: true, async (session, cancellationToken) =>
        {
            RolePermission[] permissions =
            [
                .. Permissions(session, read, "read"),
                .. Permissions(session, write, "write"),
                .. Permissions(session, both, "readwrite"),
            ];
            RoleInfo role = new()
            {
                Name = name.GetValue(session),
                Permissions = permissions,
                Admin = session.Parsed.GetValue(admin) ?? [],
            };
            await session.Client.Auth.PutRoleAsync(role, cancellationToken);
            session.Print(session.IsJson ? ToJson(role) : $"{role.Name} saved\n");
            return ExitCode.Ok;
        });
        return command;
    }

    private static IEnumerable<RolePermission> Permissions(Session session, Option<string[]> option, string access) =>
        (session.Parsed.GetValue(option) ?? []).Select(keys =>
            keys.IndexOf('*') switch
            {
                < 0 when keys is [.., '/' or ':'] => throw new UsageException(
                    $"{option.Name} {keys} would grant only that one key. For the prefix, write {option.Name} {ShellSyntax.Word(keys + "*")}"
                ),
                < 0 => new RolePermission { Access = access, Key = keys },
                var star when star == keys.Length - 1 => new RolePermission { Access = access, Prefix = keys[..star] },
                _ => throw new UsageException($"{option.Name} '{keys}': a * can only be at the end"),
            }
        );

    private static string KeysOf(RolePermission permission) =>
        permission.Key
        ?? (permission.Prefix is { } prefix ? prefix + "*" : null)
        ?? permission.Key64
        ?? (permission.Prefix64 is { } encoded ? encoded + "*" : null)
        ?? $"{permission.Start ?? permission.Start64}..{permission.End ?? permission.End64}";

    private static string ToJson(RoleInfo role) => Json.Line(role, ApiJson.Default.RoleInfo);
}

using RaftStore.Backup.EtcdFiles;
using RaftStore.Etcd;
using RaftStore.Kv;
using RaftStore.Services.Accounts;

namespace RaftStore.Server.Api.Etcd;

/// <summary>etcd's service <c>Auth</c>: users and roles.</summary>
internal sealed class EtcdAuthService(
    LocalNode node,
    AuthService auth,
    Authorizer permissions,
    PasswordHashing passwords
)
{
    /// <summary>Reports whether authentication is enabled.</summary>
    public Task<AuthStatusResponse> StatusAsync(EtcdCall call, EmptyRequest request) =>
        Task.FromResult(
            new AuthStatusResponse
            {
                Header = node.Header(),
                Enabled = auth.IsEnabled,
                AuthRevision = (ulong)(node.View?.Table<AuthView>().Revision ?? 0),
            }
        );

    /// <summary>Enables authentication. As in etcd, a user named root must exist first.</summary>
    public Task<HeaderResponse> EnableAsync(EtcdCall call, EmptyRequest request) => ChangeAsync(call, [], Enable);

    /// <summary>Disables authentication.</summary>
    public Task<HeaderResponse> DisableAsync(EtcdCall call, EmptyRequest request) =>
        ChangeAsync(call, [], rules => new AuthChangeResult(new AuthChange(rules.Revision, IsEnabled: false), null));

    /// <summary>Checks a user's password and issues a token.</summary>
    public async Task<AuthenticateResponse> AuthenticateAsync(EtcdCall call, AuthenticateRequest request)
    {
        // Check the request's size again now that it is decompressed, because the request stays in memory while it
        // waits for password hashing.
        Problem? tooLong = await MessageMemoryLimiter.CheckPublicAsync(
            (request.Name?.Length ?? 0) + (request.Password?.Length ?? 0)
        );
        EtcdErrors.ThrowIfAny(tooLong);
        if (!auth.IsEnabled)
        {
            throw EtcdErrors.AuthNotEnabled();
        }

        (NewToken? made, Problem? refused) = await auth.LogInAsync(
            call.Service,
            request.Name ?? "",
            request.Password ?? "",
            call.Cancelled
        );
        if (made is null)
        {
            throw refused!.Type == ProblemType.Unauthenticated
                ? EtcdErrors.WrongPassword(refused)
                : EtcdErrors.Of(refused);
        }

        return new AuthenticateResponse { Header = node.Header(), Token = made.Token };
    }

    /// <summary>Creates a user.</summary>
    public async Task<HeaderResponse> AddUserAsync(EtcdCall call, AuthNameRequest request)
    {
        string name = CheckName(request.Name, "user name is empty");
        string hash =
            request.Options?.NoPassword == true ? "" : await HashAsync(request.Password, request.HashedPassword);
        return await ChangeAsync(call, [name], rules =>
        {
            if (rules.FindUser(name) is not null)
            {
                throw EtcdErrors.Precondition("user name already exists");
            }

            return AuthService.ChangeUser(rules, name, hash, roles: []);
        });
    }

    /// <summary>
    /// Changes a user's password. As in etcd, a user who was created without a password cannot be given a password.
    /// </summary>
    public async Task<HeaderResponse> ChangePasswordAsync(EtcdCall call, UserChangePasswordRequest request)
    {
        // The callback returns the new hash and no error. A null hash keeps the present one.
        Problem? refused = await auth.PutUserAsync(
            call.Service,
            request.Name ?? "",
            roles: null,
            KvConditionKind.Exists,
            async user =>
                (
                    user is { Secret.Length: > 0 } ? await HashAsync(request.Password, request.HashedPassword) : null,
                    null
                )
        );
        EtcdErrors.ThrowIfAny(refused);
        return new HeaderResponse { Header = node.Header() };
    }

    /// <summary>Returns a user's roles. Users may always read their own roles.</summary>
    public async Task<AuthRolesResponse> GetUserAsync(EtcdCall call, AuthNameRequest request)
    {
        AuthView rules = await ReadAsync(call, RequiredPermission.Authenticated);

        // To read about anybody else, the caller needs the Auth permission. The second read checks that.
        if (rules.FindUser(request.Name ?? "")?.Number != call.Service.Caller.Account)
        {
            rules = await ReadAsync(call, RequiredPermission.Auth);
        }

        return new AuthRolesResponse
        {
            Header = node.Header(),
            Roles = [.. FindUser(rules, request.Name).Roles.Order(StringComparer.Ordinal)],
        };
    }

    /// <summary>Lists the users.</summary>
    public async Task<AuthUsersResponse> ListUsersAsync(EtcdCall call, EmptyRequest request)
    {
        AuthView rules = await ReadAsync(call, RequiredPermission.Auth);
        return new AuthUsersResponse
        {
            Header = node.Header(),
            Users = [.. rules.Accounts.Where(account => account.IsUser).Select(user => user.Name)],
        };
    }

    /// <summary>Deletes a user.</summary>
    public Task<HeaderResponse> DeleteUserAsync(EtcdCall call, AuthNameRequest request) =>
        ChangeAsync(call, [request.Name], rules =>
        {
            if (rules.IsEnabled && request.Name == AuthRole.Root)
            {
                throw EtcdErrors.InvalidAuthManagement();
            }

            return AuthChangeResult.Remove(rules, FindUser(rules, request.Name));
        });

    /// <summary>Grants a role to a user.</summary>
    public Task<HeaderResponse> GrantRoleAsync(EtcdCall call, UserGrantRoleRequest request) =>
        ChangeAsync(call, [request.User, request.Role], rules =>
        {
            AuthAccount user = FindUser(rules, request.User);

            // As in etcd, the role root can be granted without being created first.
            string role = request.Role == AuthRole.Root ? AuthRole.Root : FindRole(rules, request.Role).Name;
            return AuthChangeResult.Put(rules, user with { Roles = [.. user.Roles.Where(name => name != role), role] });
        });

    /// <summary>Revokes a user's role.</summary>
    public Task<HeaderResponse> RevokeRoleAsync(EtcdCall call, UserRevokeRoleRequest request) =>
        ChangeAsync(call, [request.Name, request.Role], rules =>
        {
            if (rules.IsEnabled && request is { Name: AuthRole.Root, Role: AuthRole.Root })
            {
                throw EtcdErrors.InvalidAuthManagement();
            }

            AuthAccount user = FindUser(rules, request.Name);
            if (!user.Roles.Contains(request.Role))
            {
                throw EtcdErrors.Precondition("role is not granted to the user");
            }

            return AuthChangeResult.Put(
                rules,
                user with
                {
                    Roles = [.. user.Roles.Where(name => name != request.Role)],
                }
            );
        });

    /// <summary>Creates a role without permissions.</summary>
    public Task<HeaderResponse> AddRoleAsync(EtcdCall call, AuthNameRequest request)
    {
        string name = CheckName(request.Name, "role name is empty");
        return ChangeAsync(call, [name], rules =>
        {
            if (rules.FindRole(name) is not null)
            {
                throw EtcdErrors.Precondition("role name already exists");
            }

            return AuthChangeResult.Put(rules, new AuthRole(name, [], AdminPermissions.None));
        });
    }

    /// <summary>Returns a role's permissions. Users may always read the roles that they have.</summary>
    public async Task<AuthRoleGetResponse> GetRoleAsync(EtcdCall call, AuthRoleRequest request)
    {
        AuthView rules = await ReadAsync(call, RequiredPermission.Authenticated);
        bool hasRole = rules.Find(call.Service.Caller.Account)?.Roles.Contains(request.Role) == true;
        if (!hasRole)
        {
            EtcdErrors.ThrowIfAny(permissions.Check(call.Service with { Permission = RequiredPermission.Auth }, rules));
        }

        return new AuthRoleGetResponse
        {
            Header = node.Header(),
            Perm =
            [
                .. FindRole(rules, request.Role)
                    .Permissions.Select(ToMessage)
                    .OrderBy(permission => permission.Key, KeyOrder.Instance),
            ],
        };
    }

    /// <summary>Lists the roles.</summary>
    public async Task<AuthRolesResponse> ListRolesAsync(EtcdCall call, EmptyRequest request)
    {
        AuthView rules = await ReadAsync(call, RequiredPermission.Auth);
        return new AuthRolesResponse { Header = node.Header(), Roles = [.. rules.Roles.Select(role => role.Name)] };
    }

    /// <summary>Deletes a role, and revokes it from all users and tokens.</summary>
    public Task<HeaderResponse> DeleteRoleAsync(EtcdCall call, AuthRoleRequest request) =>
        ChangeAsync(call, [request.Role], rules =>
        {
            if (rules.IsEnabled && request.Role == AuthRole.Root)
            {
                throw EtcdErrors.InvalidAuthManagement();
            }

            return AuthChangeResult.Remove(rules, FindRole(rules, request.Role));
        });

    /// <summary>
    /// Grants a role a permission for a range. If the role already has a permission for the same range, the new
    /// permission replaces it.
    /// </summary>
    public Task<HeaderResponse> GrantPermissionAsync(EtcdCall call, RoleGrantPermissionRequest request)
    {
        Permission asked = request.Perm ?? throw EtcdErrors.Invalid("permission not given");
        if (asked.Key.IsEmpty || EtcdMessages.ToRange(asked.Key, asked.RangeEnd) is not { IsEmpty: false } keys)
        {
            throw EtcdErrors.InvalidAuthManagement();
        }

        KeyPermission granted = new(
            keys,
            asked.PermType switch
            {
                PermissionType.Read => KeyAccess.Read,
                PermissionType.Write => KeyAccess.Write,
                PermissionType.Readwrite => KeyAccess.Read | KeyAccess.Write,
                _ => throw EtcdErrors.Invalid("unknown permission type"),
            }
        );
        return ChangeAsync(call, [request.Name], rules =>
        {
            AuthRole role = FindRole(rules, request.Name);
            IEnumerable<KeyPermission> others = role.Permissions.Where(permission => !permission.Keys.IsSameAs(keys));
            role = role with { Permissions = [.. others, granted] };
            if (role.EncodedBytes > AuthRecord.MaxBytes)
            {
                throw EtcdErrors.Invalid(
                    $"the permissions of a role may take {AuthRecord.MaxBytes} bytes; give the user a second role"
                );
            }

            return AuthChangeResult.Put(rules, role);
        });
    }

    /// <summary>Revokes a role's permission for a range.</summary>
    public Task<HeaderResponse> RevokePermissionAsync(EtcdCall call, AuthRoleRequest request) =>
        ChangeAsync(call, [request.Role], rules =>
        {
            AuthRole role = FindRole(rules, request.Role);
            KeyPermission[] rest = [.. role.Permissions.Where(permission => !HasRange(ToMessage(permission), request))];
            if (rest.Length == role.Permissions.Count)
            {
                throw EtcdErrors.Precondition("permission is not granted to the role");
            }

            return AuthChangeResult.Put(rules, role with { Permissions = rest });
        });

    private static bool HasRange(Permission granted, AuthRoleRequest request) =>
        granted.Key.Span.SequenceEqual(request.Key.Span) && granted.RangeEnd.Span.SequenceEqual(request.RangeEnd.Span);

    private static AuthChangeResult Enable(AuthView rules)
    {
        AuthAccount root = rules.FindUser(AuthRole.Root) ?? throw EtcdErrors.Precondition("root user does not exist");
        if (!root.Roles.Contains(AuthRole.Root))
        {
            throw EtcdErrors.Precondition("root user does not have root role");
        }

        return new AuthChangeResult(new AuthChange(rules.Revision, IsEnabled: true), null);
    }

    private static string CheckName(string? name, string errorIfEmpty)
    {
        if (string.IsNullOrEmpty(name))
        {
            throw EtcdErrors.Invalid(errorIfEmpty);
        }

        if (!AuthRecord.IsName(name))
        {
            throw EtcdErrors.Invalid($"a name has at most {AuthRecord.MaxNameLength} characters");
        }

        return name;
    }

    private static AuthAccount FindUser(AuthView rules, string? name) =>
        rules.FindUser(name ?? "") ?? throw EtcdErrors.Precondition("user name not found");

    private static AuthRole FindRole(AuthView rules, string? name) =>
        rules.FindRole(name ?? "") ?? throw EtcdErrors.Precondition("role name not found");

    private static Permission ToMessage(KeyPermission permission) =>
        EtcdPermission.Of(permission) is { } granted
            ? new Permission
            {
                PermType = (PermissionType)granted.Type,
                Key = granted.Key,
                RangeEnd = granted.RangeEnd,
            }
            : new Permission();

    /// <param name="hashed">A bcrypt hash. If a hash is given, the password is ignored.</param>
    private async Task<string> HashAsync(string? password, string? hashed)
    {
        if (string.IsNullOrEmpty(hashed) && string.IsNullOrEmpty(password))
        {
            return AuthAccount.LockedSecret;
        }

        (string? hash, Problem? unusable) = string.IsNullOrEmpty(hashed)
            ? await passwords.HashAsync(password!)
            : PasswordHashing.ReadBcrypt(hashed);
        return hash ?? throw EtcdErrors.Of(unusable!);
    }

    private async Task<AuthView> ReadAsync(EtcdCall call, RequiredPermission permission)
    {
        (AuthView? rules, Problem? refused) = await auth.ReadAsync(call.Service with { Permission = permission });
        return rules ?? throw EtcdErrors.Of(refused!);
    }

    /// <param name="names">
    /// What the request changes, and the role that it grants or revokes, for the audit line of a refusal.
    /// </param>
    private async Task<HeaderResponse> ChangeAsync(
        EtcdCall call,
        string?[] names,
        Func<AuthView, AuthChangeResult> decide
    )
    {
        call.Service.Audit?.NoteAbout(string.Join(", role ", names));
        EtcdErrors.ThrowIfAny(await auth.ChangeAsync(call.Service, decide));
        return new HeaderResponse { Header = node.Header() };
    }
}

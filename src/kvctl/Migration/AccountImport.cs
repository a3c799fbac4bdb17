using System.Security.Cryptography;
using Grpc.Core;
using RaftStore.Backup.EtcdFiles;
using RaftStore.Contracts;
using RaftStore.Etcd;
using RaftStore.Kv.Auth;
using RaftStore.Kvctl.Sessions;
using RaftStore.Kvctl.Terminal;

namespace RaftStore.Kvctl.Migration;

/// <summary>Copies users and roles through etcd's API, which reveals no passwords. It only adds: an account that the target already has is never changed, and
/// nobody gets a role that allows more than in the source.</summary>
/// <param name="login">The source's user and password as <c>NAME:PASSWORD</c>; null for none. This is the only password that can be copied.</param>
internal sealed class AccountImport(Session session, EtcdClient source, EtcdClient target, string? login)
{
    private readonly SortedSet<string> _passwordsToSet = new(StringComparer.Ordinal);
    private readonly SortedSet<string> _passwordsToCheck = new(StringComparer.Ordinal);
    private readonly List<string> _problems = [];
    private Accounts? _copied;
    private int _users;
    private int _roles;
    private bool _isOutdated;

    /// <summary>What was copied so far.</summary>
    public AccountImportOutput Output => new(_users, _roles, [.. _passwordsToSet], [.. _passwordsToCheck], _problems, _isOutdated);

    /// <summary>Copies the accounts that the target lacks, and reports those that differ. A later call does nothing unless the source has changed.</summary>
    /// <exception cref="EtcdException">A store does not respond.</exception>
    public async Task CopyAsync(CancellationToken cancellationToken)
    {
        try
        {
            Accounts wanted = await Accounts.ReadAsync(source, cancellationToken);
            foreach (string gone in _copied?.Names.Except(wanted.Names) ?? [])
            {
                _isOutdated = true;
                Report($"{gone} was deleted in the source during the import. Delete it here too");
            }

            if (wanted.Names.Any() && _copied?.IsSameAs(wanted) != true)
            {
                await CopyAsync(wanted, cancellationToken);
                session.Note($"copied {TextFormat.Count(_users, "user")} and {TextFormat.Count(_roles, "role")}");
            }

            _copied = wanted;
        }
        catch (Exception e) when (e is EtcdException { IsDenied: true } or Client.RaftStoreException { IsDenied: true })
        {
            Report($"users and roles are not copied: {e.Message.TrimEnd('.')}. To copy them, import as root in both stores (ETCDCTL_USER and --user)");
        }

        if (_passwordsToSet.Count > 0)
        {
            session.Note("etcd does not reveal passwords. Set them again with kvctl user password NAME, or etcdctl user passwd NAME, for: "
                + $"{string.Join(", ", _passwordsToSet.Select(Quote))}. A user who logs in with a certificate needs none");
        }

        if (_passwordsToCheck.Count > 0)
        {
            session.Note($"these users existed here already, and keep the passwords that they have here: {string.Join(", ", _passwordsToCheck.Select(Quote))}. "
                + "If an earlier import created them, their passwords may still have to be set");
        }
    }

    private static string Quote(string name) => $"'{TerminalEscaper.Line(name)}'";

    private async Task CopyAsync(Accounts wanted, CancellationToken cancellationToken)
    {
        Accounts present = await Accounts.ReadAsync(target, cancellationToken);
        HashSet<string>? administrators = await ReadAdministrativeRolesAsync(cancellationToken);
        HashSet<string> safeRoles = [AuthRole.Root];
        foreach ((string name, List<Permission> permissions) in wanted.Roles)
        {
            if (present.Roles.TryGetValue(name, out List<Permission>? others)
                ? IsSameRole(name, Accounts.AreSame(permissions, others) && administrators?.Contains(name) != true)
                : await TryAddRoleAsync(name, permissions, cancellationToken))
            {
                safeRoles.Add(name);
            }
        }

        foreach ((string name, List<string> roles) in wanted.Users)
        {
            if (!present.Users.TryGetValue(name, out List<string>? others))
            {
                await AddUserAsync(name, roles, safeRoles, isEtcd: administrators is null, cancellationToken);
            }
            else if (!others.SequenceEqual(roles))
            {
                ReportDifference($"user {Quote(name)}", "roles", _copied?.Users.GetValueOrDefault(name)?.SequenceEqual(roles) == false);
            }
            else if (_copied is null)
            {
                _passwordsToCheck.Add(name);
            }
        }

        bool IsSameRole(string name, bool isSame)
        {
            if (!isSame)
            {
                bool hasChanged = _copied?.Roles.GetValueOrDefault(name) is { } before && !Accounts.AreSame(before, wanted.Roles[name]);
                ReportDifference($"role {Quote(name)}", "permissions", hasChanged);
            }

            return isSame;
        }
    }

    /// <summary>The target's roles that may administer the cluster, which etcd's API does not show; null if the target is etcd.</summary>
    private async Task<HashSet<string>?> ReadAdministrativeRolesAsync(CancellationToken cancellationToken)
    {
        try
        {
            IReadOnlyList<RoleInfo> roles = await session.Client.Auth.ListRolesAsync(cancellationToken);
            return [.. roles.Where(role => role.Admin is { Count: > 0 }).Select(role => role.Name)];
        }
        catch (Client.RaftStoreException e) when (e.Status == 404)
        {
            return null;
        }
    }

    private async Task<bool> TryAddRoleAsync(string name, List<Permission> permissions, CancellationToken cancellationToken)
    {
        if (!await TryAsync($"role {Quote(name)}", EtcdMethods.RoleAdd, new AuthNameRequest { Name = name }, cancellationToken))
        {
            return false;
        }

        foreach (Permission permission in permissions)
        {
            await TryAsync($"the permission of role {Quote(name)} for '{TerminalEscaper.Line(permission.Key.Span)}'", EtcdMethods.RoleGrantPermission,
                new RoleGrantPermissionRequest { Name = name, Perm = permission }, cancellationToken);
        }

        _roles++;
        return true;
    }

    private async Task AddUserAsync(string name, List<string> roles, HashSet<string> safeRoles, bool isEtcd, CancellationToken cancellationToken)
    {
        // RaftStore locks a user whose password is empty, and does not enable authentication while root is locked. etcd would accept the empty password.
        string? known = login?.Split(':', 2) is [var user, { Length: > 0 } password] && user == name ? password : null;
        AuthNameRequest add = new() { Name = name, Password = known ?? (isEtcd ? RandomNumberGenerator.GetHexString(64) : "") };
        if (!await TryAsync($"user {Quote(name)}", EtcdMethods.UserAdd, add, cancellationToken))
        {
            return;
        }

        _users++;
        if (known is null)
        {
            _passwordsToSet.Add(name);
        }

        foreach (string role in roles)
        {
            string grant = $"role {Quote(role)} of user {Quote(name)}";
            if (safeRoles.Contains(role))
            {
                await TryAsync(grant, EtcdMethods.UserGrantRole, new UserGrantRoleRequest { User = name, Role = role }, cancellationToken);
            }
            else
            {
                Report($"{grant} was not granted, because that role differs from the source's");
            }
        }
    }

    /// <returns>False if the target refused, for example because of a limit, or because somebody has just taken the name.</returns>
    private async Task<bool> TryAsync<TRequest>(string what, Method<TRequest, HeaderResponse> method, TRequest request, CancellationToken cancellationToken)
        where TRequest : class
    {
        try
        {
            await target.CallAsync(method, request, cancellationToken);
            return true;
        }
        catch (EtcdException e) when (e is { Code: StatusCode.InvalidArgument or StatusCode.FailedPrecondition, IsDenied: false })
        {
            Report($"{what} was not copied: {e.Message}");
            return false;
        }
    }

    /// <param name="hasChanged">True if the source has changed the account since it was copied.</param>
    private void ReportDifference(string account, string what, bool hasChanged)
    {
        _isOutdated |= hasChanged;
        Report((hasChanged ? $"{account} got other {what} in the source during the import, and has not got them here"
            : $"{account} exists here with other {what}, and was not changed") + $". Delete it here and import again, or set its {what}");
    }

    private void Report(string problem)
    {
        if (!_problems.Contains(problem))
        {
            _problems.Add(problem);
            session.Note($"warning: {problem}");
        }
    }

    /// <summary>A store's users with their sorted roles, and its roles with their normalized permissions. The role root is built in, and left out.</summary>
    private sealed record Accounts(SortedDictionary<string, List<string>> Users, SortedDictionary<string, List<Permission>> Roles)
    {
        public IEnumerable<string> Names => Users.Keys.Select(name => $"user {Quote(name)}").Concat(Roles.Keys.Select(name => $"role {Quote(name)}"));

        public static async Task<Accounts> ReadAsync(EtcdClient store, CancellationToken cancellationToken)
        {
            Accounts all = new(new(StringComparer.Ordinal), new(StringComparer.Ordinal));
            foreach (string name in (await store.CallAsync(EtcdMethods.UserList, new EmptyRequest(), cancellationToken)).Users ?? [])
            {
                AuthRolesResponse user = await store.CallAsync(EtcdMethods.UserGet, new AuthNameRequest { Name = name }, cancellationToken);
                all.Users[name] = [.. (user.Roles ?? []).Order(StringComparer.Ordinal)];
            }

            AuthRolesResponse roles = await store.CallAsync(EtcdMethods.RoleList, new EmptyRequest(), cancellationToken);
            foreach (string name in (roles.Roles ?? []).Where(name => name != AuthRole.Root))
            {
                AuthRoleGetResponse role = await store.CallAsync(EtcdMethods.RoleGet, new AuthRoleRequest { Role = name }, cancellationToken);
                all.Roles[name] = Normalize(role.Perm ?? []);
            }

            return all;
        }

        public static bool AreSame(List<Permission> left, List<Permission> right) =>
            left.Select(one => (RangeOf(one), one.PermType)).SequenceEqual(right.Select(one => (RangeOf(one), one.PermType)));

        public bool IsSameAs(Accounts other) => Names.SequenceEqual(other.Names)
            && Users.All(user => user.Value.SequenceEqual(other.Users[user.Key])) && Roles.All(role => AreSame(role.Value, other.Roles[role.Key]));

        private static string RangeOf(Permission permission) => $"{Convert.ToHexString(permission.Key.Span)}-{Convert.ToHexString(permission.RangeEnd.Span)}";

        /// <summary>Sorts permissions, drops those that allow nothing, and merges those for the same keys, because a second grant replaces the first.</summary>
        private static List<Permission> Normalize(List<Permission> permissions) =>
        [
            .. from raw in permissions
            let exact = new EtcdPermission((long)raw.PermType, raw.Key, raw.RangeEnd).ToKeyPermission() is { } keys ? EtcdPermission.Of(keys) : null
            where exact is not null
            let one = raw with { RangeEnd = exact!.Value.RangeEnd }
            group one by RangeOf(one) into same
            orderby same.Key
            select same.DistinctBy(one => one.PermType).Count() > 1 ? same.First() with { PermType = PermissionType.Readwrite } : same.First(),
        ];
    }
}

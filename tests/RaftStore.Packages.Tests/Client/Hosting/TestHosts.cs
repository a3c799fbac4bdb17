using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using RaftStore.Contracts;

namespace RaftStore.Client.Tests.Hosting;

/// <summary>Generic hosts that read nothing from the environment, and record their logs.</summary>
internal static class TestHosts
{
    /// <summary>A store that is down, and a client that soon gives up.</summary>
    public const string Nowhere = "http://127.0.0.1:1;Timeout=100ms";

    /// <param name="connectionString">The value of <c>ConnectionStrings:store</c>.</param>
    /// <param name="settings">Further configuration, as <c>PATH=VALUE</c>.</param>
    public static HostApplicationBuilder Builder(string? connectionString, params string[] settings)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new());
        builder.Configuration.AddCommandLine(
            connectionString is null ? settings : [$"ConnectionStrings:store={connectionString}", .. settings]
        );
        builder
            .Services.AddSingleton<LineLogger>()
            .AddSingleton<ILoggerProvider>(services => services.GetRequiredService<LineLogger>());
        return builder;
    }

    public static async Task<IHost> StartAsync(this HostApplicationBuilder builder)
    {
        IHost host = builder.Build();
        try
        {
            await host.StartAsync();
            return host;
        }
        catch
        {
            host.Dispose();
            throw;
        }
    }

    public static T Get<T>(this IHost host)
        where T : notnull => host.Services.GetRequiredService<T>();

    public static Task LoggedAsync(this IHost host, string text) => LoggedAsync(host.Get<LineLogger>(), text);

    public static Task LoggedAsync(this LineLogger logs, string text) =>
        Eventually.HoldsAsync($"'{text}' is logged", () => logs.ToString().Contains(text), logs.ToString);

    public static Task UntilAsync(string what, Func<bool> condition) => Eventually.HoldsAsync(what, () => condition());

    /// <summary>
    /// Turns authentication on, and returns the connection string of an account that has one permission.
    /// </summary>
    public static async Task<string> RestrictAsync(this RaftStoreTestCluster cluster, string prefix, string access)
    {
        AuthClient auth = cluster.CreateClient(options => options.Timeout = Eventually.Deadline).Auth;
        await auth.PutRoleAsync(
            new RoleInfo { Name = "app", Permissions = [new RolePermission(Prefix: prefix) { Access = access }] }
        );
        await auth.PutUserAsync("root", "root-password", ["root"]);
        TokenInfo token = await auth.MakeTokenAsync("app", ["app"]);
        await auth.SwitchAsync(isOn: true);
        return $"{cluster.ConnectionString};Token={token.Token}";
    }
}

using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;

namespace RaftStore.Configuration;

/// <summary>
/// Tries values that are not published yet against every options class that is bound to a configuration.
/// </summary>
internal sealed class OptionsValidator(IServiceCollection registered, IServiceProvider services)
{
    private const int MaxNamedSettings = 5;

    private readonly Type[] _trials =
    [
        .. registered
            .Select(service => service.ServiceType)
            .Where(type =>
                type.IsConstructedGenericType && type.GetGenericTypeDefinition() == typeof(IOptionsChangeTokenSource<>)
            )
            .Distinct()
            .Select(TrialOf),
    ];

    private interface ITrial
    {
        void CreateAll();
    }

    public static void AddTo(IServiceCollection services) =>
        services
            .AddTransient(typeof(Trial<>))
            .AddSingleton(typeof(IOptionsMonitorCache<>), typeof(TrialCache<>))
            .AddSingleton(provider => new OptionsValidator(services, provider));

    /// <summary>Binds and validates each class. Only this thread sees the candidate, and nothing is cached.</summary>
    /// <param name="provider">The provider whose values the candidate would replace.</param>
    /// <param name="tried">The candidate.</param>
    /// <param name="valid">
    /// The values that the candidate is compared with, to name the settings that have changed.
    /// </param>
    /// <returns>What is wrong, without any value; null if nothing is.</returns>
    public string? FindFault(object provider, ConfigurationSnapshot tried, Dictionary<string, string?> valid)
    {
        using IServiceScope scope = services.CreateScope();
        Dictionary<string, string?> candidate = tried.Values;
        ConfigurationSnapshot snapshot = tried.ForTrial();
        foreach (Type type in _trials)
        {
            try
            {
                // Resolving may create singletons, which must not see the candidate.
                var trial = (ITrial)scope.ServiceProvider.GetRequiredService(type);
                snapshot.Reads!.Clear();
                using (ConfigurationReadScope.BeginTrial(provider, snapshot))
                {
                    trial.CreateAll();
                }
            }
            catch (Exception e)
            {
                // The binder stops at the value that it cannot convert, so the last reads come first. Its own message
                // would quote that value.
                string[] changed =
                [
                    .. candidate
                        .Keys.Union(valid.Keys)
                        .Where(path => candidate.GetValueOrDefault(path) != valid.GetValueOrDefault(path)),
                ];
                string[] read =
                [
                    .. Enumerable.Reverse(snapshot.Reads!).Intersect(changed, StringComparer.OrdinalIgnoreCase),
                ];
                string reason =
                    e is OptionsValidationException
                        ? $"is invalid: {e.Message.TrimEnd('.')}"
                        : $"cannot be bound ({e.GetBaseException().GetType().Name})";
                string named = string.Join(", ", (read is [] ? changed : read).Take(MaxNamedSettings));
                return $"{type.GenericTypeArguments[0].Name} {reason}.{(named.Length == 0 ? "" : $" Check {named}.")}";
            }
        }

        return null;
    }

    [UnconditionalSuppressMessage(
        "AOT",
        "IL3050",
        Justification = "Options are classes, which share their native code."
    )]
    [UnconditionalSuppressMessage(
        "Trimming",
        "IL2055",
        Justification = "Using a class as options keeps its constructor."
    )]
    private static Type TrialOf(Type source) => typeof(Trial<>).MakeGenericType(source.GenericTypeArguments);

    private sealed class Trial<
        [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicParameterlessConstructor)] T
    >(
        IEnumerable<IOptionsChangeTokenSource<T>> sources,
        IEnumerable<IConfigureOptions<T>> setups,
        IEnumerable<IPostConfigureOptions<T>> postConfigures,
        IEnumerable<IValidateOptions<T>> validations
    ) : OptionsFactory<T>(setups, postConfigures, validations), ITrial
        where T : class
    {
        public void CreateAll()
        {
            foreach (string name in sources.Select(source => source.Name ?? Options.DefaultName).Distinct())
            {
                Create(name);
            }
        }
    }

    /// <summary>Lets one class's validation see the candidate values of another, through its monitor.</summary>
    private sealed class TrialCache<
        [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicParameterlessConstructor)] T
    >(IServiceProvider root) : OptionsCache<T>
        where T : class
    {
        public override T GetOrAdd(string? name, Func<T> createOptions) =>
            ConfigurationReadScope.IsInTrial
                ? root.GetRequiredService<Trial<T>>().Create(name ?? Options.DefaultName)
                : base.GetOrAdd(name, createOptions);
    }
}

namespace Sample.Web;

/// <summary>Bound to the configuration: the AppHost sets the instance, and the greeting comes from the store.</summary>
internal sealed class Site
{
    public string Instance { get; set; } = Environment.MachineName;

    public string Greeting { get; set; } = "Hello";
}

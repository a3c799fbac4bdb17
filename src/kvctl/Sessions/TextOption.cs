namespace RaftStore.Kvctl.Sessions;

/// <summary>An option whose value is any text. The value is null if the option is absent and has no default.</summary>
internal sealed class TextOption : Option<string>
{
    public TextOption(string name, string helpName, string description, params string[] aliases)
        : base(name, aliases)
    {
        HelpName = helpName;
        Description = description;
    }

    public string? GetValue(Session session) => session.Parsed.GetValue(this);
}

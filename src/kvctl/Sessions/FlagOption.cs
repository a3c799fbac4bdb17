namespace RaftStore.Kvctl.Sessions;

/// <summary>An option that needs no value.</summary>
internal sealed class FlagOption : Option<bool>
{
    public FlagOption(string name, string description, params string[] aliases)
        : base(name, aliases) => Description = description;

    public bool GetValue(Session session) => session.Parsed.GetValue(this);
}

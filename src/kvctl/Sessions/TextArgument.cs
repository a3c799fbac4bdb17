namespace RaftStore.Kvctl.Sessions;

/// <summary>An argument whose value is any text.</summary>
internal sealed class TextArgument : Argument<string>
{
    public TextArgument(string name, string description)
        : base(name) => Description = description;

    public string GetValue(Session session) => session.Parsed.GetValue(this)!;
}

/// <summary>A text argument that may be left out. Its value is then null, unless it has a default.</summary>
internal sealed class OptionalArgument : Argument<string>
{
    public OptionalArgument(string name, string description)
        : base(name)
    {
        Description = description;
        Arity = ArgumentArity.ZeroOrOne;
    }

    public string? GetValue(Session session) => session.Parsed.GetValue(this);
}

namespace RaftStore.Kvctl.Sessions;

/// <summary>
/// Prints a JSON object with one long array, item by item. Nothing is printed before the first item, so a failed
/// request leaves no output.
/// </summary>
/// <param name="start">The object up to the array, such as <c>{"keys":</c>.</param>
internal sealed class JsonArrayPrinter(Session session, string start)
{
    private string? _head = start + "[";

    /// <param name="item">One item, or several with commas between them.</param>
    public void Add(string item)
    {
        session.Print((_head ?? ",") + item);
        _head = null;
    }

    /// <param name="members">The members after the array, each behind a comma.</param>
    public void End(string members = "") => session.Print($"{_head}]{members}}}\n");
}

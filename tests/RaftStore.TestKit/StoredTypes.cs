namespace RaftStore.TestKit.StoredTypes;

// The types with which both default serializers are tested.

public class Entity
{
    public int Version { get; private set; }

    protected void Touch() => Version++;
}

/// <summary>Has every kind of member that plain JSON serializers write, but do not read.</summary>
public sealed class Account : Entity
{
    private readonly List<Line> _lines = [];
    private readonly HashSet<int> _codes = [0];
    private readonly Lazy<string> _label = new(() => "label");
    private int _visits;

    public Account() { }

    private Account(int number) => Number = number;

    // Computed members come first, so that nothing has been read when a serializer meets them.
    public Line? Last => Lines.Count > 0 ? Lines[^1] : null;

    public List<string> Alias => Tags;

    public long Total => Lines.Sum(line => (long)line.Price);

    public string Label => _label.Value;

    public decimal Balance { get; private set; }

    public int Internal { get; internal set; }

    public int Init { get; private init; }

    public int Number { get; }

    public int Visits => _visits;

    public List<string> Tags { get; } = ["new"];

    public Dictionary<string, int> Limits { get; } = new(StringComparer.OrdinalIgnoreCase) { ["initial"] = 1 };

    public int[] Digits { get; } = new int[2];

    public IReadOnlyList<Line> Lines => _lines.AsReadOnly();

    public IReadOnlyCollection<int> Codes => _codes;

    public Folder Root { get; } = new();

    public Point? Place { get; private set; }

    public static Account Used()
    {
        Account account = new(7)
        {
            Balance = 100.5m,
            Internal = 2,
            Init = 3,
            _visits = 4,
            Place = Point.At(5),
        };
        account.Touch();
        account.Tags[0] = "used";
        account.Limits.Clear();
        account.Limits["day"] = 6;
        account.Digits[1] = 8;
        account._lines.Add(new Line(9) { Notes = { "note" } });
        account._codes.SymmetricExceptWith([0, 10]);
        account.Root.Children.Add(new Folder { Children = { new Folder() } });
        return account;
    }

    public override string ToString() =>
        string.Join(
            ' ',
            [
                Version,
                Balance,
                Internal,
                Init,
                Number,
                Visits,
                Place?.X,
                Total,
                Last?.Notes[0],
                Root.Depth,
                .. Tags,
                .. Limits,
                .. Digits,
                .. Codes,
            ]
        );
}

public sealed record Line(int Price)
{
    public List<string> Notes { get; } = [];
}

public sealed class Folder
{
    public List<Folder> Children { get; } = [];

    public int Depth => Children.Count == 0 ? 0 : Children[0].Depth + 1;
}

public readonly struct Point
{
    private Point(int value) => X = value;

    public int X { get; }

    public static Point At(int value) => new(value);
}

/// <summary>Its collection has a field of another name.</summary>
public sealed class Journal
{
    private readonly List<string> _log = ["opened"];

    public List<string> Entries => _log;
}

/// <summary>Nothing says how its balance is stored.</summary>
public sealed class Wallet
{
    private long _cents;

    public string? Name { get; set; }

    public long Balance => _cents / 100;

    public void Add(long cents) => _cents += cents;
}

public sealed class Undo
{
    public Stack<int> Steps { get; set; } = new();
}

/// <summary>Has computed properties beside private fields that look as if they held their values.</summary>
public sealed class Invoice
{
    private readonly Lock _gate = new();
    private readonly List<string> _events = [];
    private string? _title;
    private bool _isDirty;

    public string Name { get; set; } = "";

    public List<string> Lines { get; set; } = [];

    public string Title => _title ??= Name.ToUpperInvariant();

    public bool HasName => Name.Length > 0;

    public List<string> Sorted => [.. Lines.Order()];

    public int Count
    {
        get
        {
            lock (_gate)
            {
                return Lines.Count;
            }
        }
    }

    public int Flush() => _isDirty ? _events.Count : 0;

    public void Touch() => _isDirty = true;
}

/// <summary>Its initial collection belongs to all users.</summary>
public sealed class User
{
    public static readonly HashSet<string> DefaultRoles = ["user"];

    public HashSet<string> Roles { get; private set; } = DefaultRoles;

    public int Age
    {
        get;
        private set => field = value > 0 ? value : throw new ArgumentOutOfRangeException(nameof(value));
    }

    public IReadOnlyDictionary<string, int> Limits { get; init; } = new Dictionary<string, int> { ["day"] = 1 };

    public static User Admin() => new() { Roles = ["admin"] };
}

/// <summary>Each shows state in a way that cannot be undone.</summary>
public static class Unreadable
{
    public sealed class Gross
    {
        private int _price;

        public int Price => _price * 2;

        public void Add(int price) => _price += price;
    }

    public sealed class Ledger<T>
    {
        private readonly List<T> _entries = [];

        public bool IsEmpty => CountEntries() == 0;

        private int CountEntries() => _entries.Count;
    }

    public sealed class Index
    {
        private readonly Dictionary<string, int> _items = [];

        public IEnumerable<int> Items => _items.Values;
    }

    public sealed class Iterator
    {
        private readonly List<int> _items = [];

        public IEnumerable<int> Items
        {
            get { yield return _items.Count; }
        }
    }

    public sealed class View
    {
        private readonly List<int> _items = [];

        public View() => Items = _items.AsReadOnly();

        public IReadOnlyList<int> Items { get; }
    }

    public sealed class Results : List<int>
    {
        public int Total { get; set; }
    }
}

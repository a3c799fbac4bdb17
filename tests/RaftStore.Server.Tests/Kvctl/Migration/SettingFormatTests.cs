extern alias provider;

using System.Text;
using Microsoft.Extensions.Configuration;
using provider::Microsoft.Extensions.Configuration;
using RaftStore.Client;
using RaftStore.Kvctl.Tests.Fakes;

namespace RaftStore.Kvctl.Tests.Migration;

/// <summary>
/// A team's files, in each format and as people save them, and what an application reads from their keys.
/// </summary>
public sealed class SettingFormatTests(ImportStore store) : IClassFixture<ImportStore>, IDisposable
{
    private static readonly string[] Expected = ["Agent=007", "Country=no", "Limits/Max=1.10", "Text=é $HOME #1"];

    private static readonly Dictionary<string, string> Samples = new()
    {
        ["a.json"] = """
            {
              "Agent": "007", "Country": "no", // A comment.
              "Limits": {"Max": 1.10},
              "Text": "é $HOME #1"
            }
            """,
        ["a.YML"] = "---\nAgent: 007\nCountry: no # A comment.\nLimits:\n  Max: 1.10\nText: 'é $HOME #1'",
        [".env"] = "export Agent=007\n  # A=comment\nCountry = no # A comment.\nLimits__Max=1.10\nText=\"é $HOME #1\"",
        ["a.ndjson"] = string.Join(
            '\n',
            Expected
                .Select(pair => pair.Split('='))
                .Select(pair => $$"""{"key":"{{pair[0]}}","value":"{{pair[1]}}","encoding":"utf8"}""")
        ),
    };

    private readonly string _prefix = $"{Guid.NewGuid():N}/";
    private readonly TempDirectory _directory = new();

    public static MatrixTheoryData<string, string> Savings =>
        new([.. Samples.Keys, "directory"], ["plain", "newline", "crlf", "bom", "utf-16", "utf-16be", "blank lines"]);

    public void Dispose() => _directory.Dispose();

    [Theory]
    [MemberData(nameof(Savings))]
    public async Task Import_SampleAsPeopleSaveIt_GivesTheSameKeys(string name, string saving)
    {
        if (Samples.TryGetValue(name, out string? sample))
        {
            Save(name, sample, saving);
        }
        else
        {
            Save("directory/.git/config", "hidden");
            foreach (string[] pair in Expected.Select(pair => pair.Split('=')))
            {
                Save($"directory/{pair[0]}", pair[1], saving == "blank lines" ? "plain" : saving);
            }
        }

        (await ImportAsync(name)).AssertOk();

        Assert.Equal(Expected, await store.ListAsync(_prefix));
    }

    [Theory]
    [InlineData("yaml", "a: [x, {b: 0x1F}]\nc: []\nd:\ne: 'null'\nf: true", "a/0=x|a/1/b=0x1F|c=|e=null|f=true")]
    [InlineData("yaml", "a: |\r\n  one\r\n  two\r\n---\r\n", "a=one\ntwo\n")]
    [InlineData("yaml", "a: &a {x: {p: 1}, y: 2}\nb: {x: {q: 3}, <<: *a}", "a/x/p=1|a/y=2|b/x/q=3|b/y=2")]
    [InlineData("yaml", "a: &a {x: 1}\nb: &b {x: 2}\nc: {<<: [*b, *a]}", "a/x=1|b/x=2|c/x=2")]
    [InlineData("env", "A=pa$$word\nB=${PATH}\nC=\"$PATH \\$x\"\nD='\\$x'", "A=pa$$word|B=${PATH}|C=$PATH $x|D=\\$x")]
    [InlineData("env", @"A=""CORP\admin\temp\1\344 \\a""", @"A=CORP\admin\temp\1\344 \a")]
    [InlineData("env", "A=#fff\nB=\nC=a=b\nD=C:\\temp\nE=1\nE=2", "A=#fff|B=|C=a=b|D=C:\\temp|E=2")]
    [InlineData("env", "A=\"one\r\ntwo\\nthree\"\r\n", "A=one\ntwo\nthree")]
    public async Task Import_Syntax_KeepsTheText(string format, string file, string expected)
    {
        (await store.ImportAsync(file, format, "--prefix", _prefix)).AssertOk();

        Assert.Equal(expected.Split('|'), await store.ListAsync(_prefix));
    }

    [Theory]
    [InlineData("a.yaml", "a: 1\n\tb: 2", "line 2 ", "is not valid YAML")]
    [InlineData("a.yaml", "a: 1\nb: 2\na: 3", "line 3, ", "sets 'a' a second time")]
    [InlineData("a.yaml", "a: 1\nA: 2", "line 2, ", "sets 'A' a second time")]
    [InlineData("a.yaml", "a: 1\n---\nb: 2", "line 3, ", "begins a second document")]
    [InlineData("a.yaml", "a: 1\nb: !vault x", "line 2, ", "has a tag")]
    [InlineData("a.yaml", "a: &a [*a]", "line 1, ", "an alias without an anchor")]
    [InlineData("a.yaml", "a: {{ .Values.a }}", "line 1, ", "has a name that is no text")]
    [InlineData("a.yaml", "a: 1\nb: [1, 2\nc: 3", "line ", "is not valid YAML")]
    [InlineData("a.yaml", "a: \"\\UFFFFFFFF\"", "line 1", "is not valid YAML")]
    [InlineData(".env.production", "nonsense", "line 1 ", "is not NAME=VALUE")]
    [InlineData("a.yaml", "- a", "line 1, ", "is not a mapping")]
    [InlineData("a.env", "A=1\nnonsense\nB=2", "line 2 ", "is not NAME=VALUE")]
    [InlineData("a.env", "A=1\nB=\"open\nC=2", "line 2 ", "is not NAME=VALUE")]
    [InlineData("a.env", "A=1\nB____C=2", "line 2 ", "has an empty name")]
    [InlineData("a.json", """{"header":{"cluster_id":1,"revision":2},"kvs":[{"key":"YQ=="}]}""", "", "a dump of etcd")]
    [InlineData("a.txt", """{"header":{"cluster_id":1,"revision":2},"kvs":[{"key":"YQ=="}]}""", "", "a dump of etcd")]
    [InlineData("a.json", """{"revision":2,"items":[{"key":"a","value":"1"}],"count":1}""", "", "of kvctl list")]
    [InlineData("a.yaml", """{"revision":2,"items":[],"count":0}""", "", "of kvctl list")]
    [InlineData("a.json", """{"key":"a","value":"1","encoding":"utf8"}""", "", "use --format ndjson")]
    public async Task Import_WrongFile_NamesTheFileTheLineAndTheCause(
        string name,
        string file,
        string line,
        string cause
    )
    {
        Save(name, file);

        Shell.Ran ran = await ImportAsync(name);

        ran.AssertReports(2, cause);
        Assert.Contains(line, ran.Error);
        Assert.Contains(name, ran.Error);
        Assert.Empty(await store.ListAsync(_prefix));
    }

    [Theory]
    [InlineData("long line", "is longer than 24 MiB")]
    [InlineData("long path", "passes the limit")]
    [InlineData("aliases", "passes the limit")]
    [InlineData("deep", "nested more than 64 deep")]
    [InlineData("large", "is larger than 4 MiB")]
    public async Task Import_InputAboveALimit_IsRefused(string kind, string cause)
    {
        (string format, string file) = kind switch
        {
            "long line" => ("ndjson", new string('x', 25 << 20)),
            "long path" => ("json", $$"""{"{{new string('n', 60_000)}}":[{{string.Join(',', new int[50_000])}}]}"""),
            "aliases" => (
                "yaml",
                "a0: &a0 x\n"
                    + string.Concat(Enumerable.Range(1, 40).Select(i => $"a{i}: &a{i} [*a{i - 1}, *a{i - 1}]\n"))
            ),
            "deep" => ("yaml", "a: " + new string('[', 100_000)),
            _ => ("env", "A=" + new string('x', 4 << 20)),
        };

        (await store.ImportAsync(file, format, "--prefix", _prefix)).AssertReports(2, cause);
    }

    [Fact]
    public async Task Import_SeveralFiles_IsOneRevisionWithTheValuesOfDotnetsLayers()
    {
        const string Base = """{"Limits":{"Max":5,"Min":1},"Hosts":["a","b"],"Proxy":"x","Level":"Debug","Tags":[]}""";
        const string Prod =
            """{"limits":{"max":50},"Hosts":["c"],"Proxy":null,"Level":{"Default":"Error"},"Tags":["t"],"Age":{"image/png":60,"a%2Fb":1,"/":2}}""";
        Save("base.json", Base);
        Save("prod.json", Prod);
        long before = await store.RevisionAsync();

        (await ImportAsync("base.json", "prod.json")).AssertOk();

        IConfiguration layered = new ConfigurationBuilder()
            .AddJsonFile(_directory.PathOf("base.json"))
            .AddJsonFile(_directory.PathOf("prod.json"))
            .Build();
        Assert.Equal(ValuesOf(layered), await ReadAsApplicationAsync());
        Assert.Equal(before + 1, await store.RevisionAsync());
        (await store.RunAsync("export", _prefix, "--format", "json")).AssertOk();
    }

    [Theory]
    [InlineData("json")]
    [InlineData("yaml")]
    [InlineData("env")]
    public async Task Export_ThenImport_GivesTheSameSettings(string format)
    {
        string[] values =
        [
            "no",
            "007",
            "1.10",
            "5",
            "True",
            "true",
            "null",
            "~",
            "",
            " a ",
            "#x",
            "a: b",
            "it's $(id) `id` \\$x \"q\"",
            "$HOME",
            "a\n\nb\n",
            "é😀\t",
        ];
        TxnBuilder puts = store.Client.Txn().Put(_prefix + "no", "1").Put(_prefix + "no/a.b", "2");
        await values
            .Index()
            .Aggregate(puts, (all, value) => all.Put($"{_prefix}V/{value.Index}", value.Item))
            .CommitAsync();
        string[] before = await ReadAsApplicationAsync();

        Shell.Ran exported = await store.RunAsync("export", _prefix, "--format", format);
        await store.Client.DeleteRangeAsync(KeyRange.Prefix(_prefix));
        (await store.ImportAsync(exported.Text, format, "--prefix", _prefix)).AssertOk();

        Assert.Equal(before, await ReadAsApplicationAsync());
    }

    [Theory]
    [InlineData("""{"Logging":{"Level":"a"}}""", """{"logging:level":"b"}""", """{"Logging":{"Level":"b"}}""")]
    [InlineData("""{"Hosts":[]}""", """{"Hosts":["a"]}""", """{"Hosts":["a"]}""")]
    [InlineData("""{"Hosts":["a"]}""", """{"Hosts":[]}""", """{"Hosts":["a"]}""")]
    [InlineData("""{"A":{"x/y":1}}""", """{"A":"b"}""", """{"A":"b","A:x/y":1}""")]
    public async Task Export_AfterTwoImports_IsOneDocument(string first, string second, string expected)
    {
        await store.ImportAsync(first, "json", "--prefix", _prefix);
        await store.ImportAsync(second, "json", "--prefix", _prefix);

        Shell.Ran exported = await store.RunAsync("export", _prefix, "--format", "json");

        Assert.Equal(expected, string.Concat(exported.Text.Where(character => !char.IsWhiteSpace(character))));
    }

    [Fact]
    public async Task Import_ConsulsFolders_AddNoSetting()
    {
        await store.ImportAsync(
            $$"""[{"key":"{{_prefix}}","value":null},{"key":"{{_prefix}}hosts/","value":""},{"key":"{{_prefix}}hosts/0","value":"YQ=="}]""",
            "consul"
        );

        Assert.Equal(["HOSTS:0=a"], await ReadAsApplicationAsync());
        Assert.Equal("hosts:\n- a\n", (await store.RunAsync("export", _prefix, "--format", "yaml")).Text);
        Assert.Equal("hosts__0=a\n", (await store.RunAsync("export", _prefix, "--format", "env")).Text);
    }

    [Theory]
    [InlineData("a;id")]
    [InlineData("a b")]
    [InlineData("a=b")]
    public async Task Export_NameThatAShellWouldRun_IsRefused(string name)
    {
        await store.Client.PutAsync(_prefix + name, "1");

        (await store.RunAsync("export", _prefix, "--format", "env")).AssertExit(2, "");
    }

    [Fact]
    public async Task Import_DirectoryWithLinks_FollowsOnlyThoseThatStayInside()
    {
        Requires.Linux("only there are links followed");
        Save("d/..data/pem", "one\r\ntwo\r\n");
        Save("secret", "password");
        File.CreateSymbolicLink(_directory.PathOf("d/pem"), "..data/pem");
        (await ImportAsync("d")).AssertOk();

        File.CreateSymbolicLink(_directory.PathOf("d/.up"), "..");
        File.CreateSymbolicLink(_directory.PathOf("d/leak"), ".up/secret");

        (await ImportAsync("d")).AssertReports(2, "leak' is a link that may leave the directory");
        Assert.Equal(["pem=one\r\ntwo\r\n"], await store.ListAsync(_prefix));
    }

    private static string[] ValuesOf(IConfiguration all) =>
        [
            .. all.AsEnumerable()
                .Where(pair => pair.Value is not null)
                .Select(pair => $"{pair.Key.ToUpperInvariant()}={pair.Value}")
                .Order(StringComparer.Ordinal),
        ];

    private async Task<string[]> ReadAsApplicationAsync()
    {
        RaftStoreClientOptions options = RaftStoreClientOptions.Parse(store.Cluster.ConnectionString);
        options.Timeout = Eventually.Deadline;
        using var stored = (ConfigurationRoot)
            await Task.Run(new ConfigurationBuilder().AddRaftStore(options, _prefix).Build);
        return ValuesOf(stored);
    }

    private Task<Shell.Ran> ImportAsync(params string[] names) =>
        store.RunAsync(["import", .. names.Select(name => _directory.PathOf(name)), "--prefix", _prefix]);

    private void Save(string name, string text, string saving = "plain")
    {
        Directory.CreateDirectory(Path.GetDirectoryName(_directory.PathOf(name))!);
        string windows = text.Replace("\n", "\r\n") + "\r\n";
        File.WriteAllBytes(
            _directory.PathOf(name),
            saving switch
            {
                "newline" => Encoding.UTF8.GetBytes(text + "\n"),
                "crlf" => Encoding.UTF8.GetBytes(windows),
                "bom" => Encoding.UTF8.GetBytes("\uFEFF" + windows),
                "utf-16" => Encoding.Unicode.GetBytes("\uFEFF" + windows),
                "utf-16be" => Encoding.BigEndianUnicode.GetBytes("\uFEFF" + windows),
                "blank lines" => Encoding.UTF8.GetBytes("\n" + text.Replace("\n", " \n  \n") + "\n \n"),
                _ => Encoding.UTF8.GetBytes(text),
            }
        );
    }
}

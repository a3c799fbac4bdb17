using System.Xml.Linq;

namespace RaftStore.Conventions.Tests.Scanning;

/// <summary>A project in src/, as its project file describes it.</summary>
internal sealed class SourceProject(string name, string xml)
{
    private readonly XDocument _file = XDocument.Parse(xml);

    public static IReadOnlyList<SourceProject> All { get; } =
    [
        .. Repository
            .Files(".csproj")
            .Where(path => path.StartsWith("src/"))
            .Select(path => new SourceProject(Path.GetFileNameWithoutExtension(path), Repository.Read(path))),
    ];

    public string Name => name;

    public string AssemblyName => Property("AssemblyName") ?? name;

    public string RootNamespace => Property("RootNamespace") ?? name;

    /// <summary>The names of the projects that it refers to directly, or through a file that it imports.</summary>
    public IEnumerable<string> References =>
        _file
            .Descendants("Import")
            .Select(import => XDocument.Parse(Repository.Read($"src/{name}/{(string)import.Attribute("Project")!}")))
            .Append(_file)
            .Descendants("ProjectReference")
            .Select(reference =>
                Path.GetFileNameWithoutExtension(((string)reference.Attribute("Include")!).Replace('\\', '/'))
            );

    private string? Property(string property) => _file.Descendants(property).FirstOrDefault()?.Value;
}

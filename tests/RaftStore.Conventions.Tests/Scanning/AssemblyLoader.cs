using System.Reflection.Metadata;
using System.Reflection.Metadata.Ecma335;
using System.Reflection.PortableExecutable;
using ArchUnitNET.Domain;
using ArchUnitNET.Loader;

namespace RaftStore.Conventions.Tests.Scanning;

/// <summary>Loads compiled assemblies into ArchUnitNET.</summary>
internal static class AssemblyLoader
{
    /// <param name="images">The bytes of each assembly, which this method modifies.</param>
    public static Architecture Load(params IEnumerable<byte[]> images)
    {
        Requires.Unix("ArchUnitNET keeps its files open, so that they could not be deleted");
        DirectoryInfo directory = Directory.CreateTempSubdirectory("raftstore-assemblies-");
        try
        {
            foreach (byte[] image in images)
            {
                using PEReader reader = new(new MemoryStream(image));
                MetadataReader metadata = reader.GetMetadataReader();

                // ArchUnitNET skips types whose names begin with '<'. In an optimized build, those hold the bodies of
                // all async methods.
                int names = reader.PEHeaders.MetadataStartOffset + metadata.GetHeapMetadataOffset(HeapIndex.String);
                foreach (
                    TypeDefinition type in metadata
                        .TypeDefinitions.Select(metadata.GetTypeDefinition)
                        .Where(type => type.IsNested)
                )
                {
                    image.AsSpan(names + MetadataTokens.GetHeapOffset(type.Name), 1).Replace((byte)'<', (byte)'_');
                }

                File.WriteAllBytes(
                    Path.Combine(
                        directory.FullName,
                        metadata.GetString(metadata.GetAssemblyDefinition().Name) + ".dll"
                    ),
                    image
                );
            }

            return new ArchLoader()
                .WithoutArchitectureCache()
                .LoadFilteredDirectory(directory.FullName, "*.dll")
                .Build();
        }
        finally
        {
            directory.Delete(recursive: true);
        }
    }
}

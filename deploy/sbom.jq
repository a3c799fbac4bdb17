# Adds to a CycloneDX document what the program contains besides NuGet packages: the runtime packs in $assets (project.assets.json), and the
# npm packages in $npm (NAME@VERSION, one per line).
def component($type; $registry; $name; $version):
  "pkg:\($registry)/\($name)@\($version)" as $purl | { type: $type, "bom-ref": $purl, name: $name, version: $version, purl: $purl };

[
  ($assets[0].project.frameworks[]
    | (.frameworkReferences | keys[]) as $framework
    | .downloadDependencies[]
    | select(.name | startswith($framework + ".Runtime."))
    | component("framework"; "nuget"; .name; .version | ltrimstr("[") | split(",")[0]) + { licenses: [{ license: { id: "MIT" } }] }),
  ($npm | split("\n")[] | split("@") | component("library"; "npm"; .[0]; .[1]))
] as $added
| .metadata.component["bom-ref"] as $program
| .components += $added
| (.dependencies[] | select(.ref == $program) | .dependsOn) += ($added | map(.purl))

name: Release

# A tag vX.Y.Z creates a draft release and pushes the image. A manual run only builds and tests.
on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  package:
    runs-on: ubuntu-24.04
    # The oldest system that the programs must run on, because they link against its glibc.
    container: debian:12
    timeout-minutes: 60
    steps:
      - name: Install what the checkout and the SDK need
        run: apt-get update && apt-get install -y --no-install-recommends ca-certificates curl git libicu72
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - uses: actions/setup-dotnet@d4c94342e560b34958eacfc5d055d21461ed1c5d # v5.0.0
        with:
          global-json-file: global.json
      - name: Check that the tag is the version in Directory.Build.props
        if: github.event_name == 'push'
        run: test "$GITHUB_REF_NAME" = "v$(dotnet msbuild src/raftstore -getProperty:Version)"
      - name: Build the release
        run: git config --global --add safe.directory "$PWD" && scripts/package.sh
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: dist
          path: dist
          if-no-files-found: error

  test:
    needs: package
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - uses: actions/setup-dotnet@d4c94342e560b34958eacfc5d055d21461ed1c5d # v5.0.0
        with:
          global-json-file: global.json
      - uses: actions/setup-node@a0853c24544627f65ddf259abe73b1d18a591444 # v5.0.0
        with:
          node-version-file: .ci/package.json
      - uses: actions/download-artifact@d3f86a106a0bac45b974a628896c90dbdf5c8093 # v4.3.0
        with:
          name: dist
          path: dist
      - name: Build with warnings as errors, and run the tests
        run: sudo --preserve-env env "PATH=$PATH" .ci/run
      - name: Install the release, upgrade a cluster, use the NuGet packages, and test the native build
        run: sudo --preserve-env env "PATH=$PATH" scripts/integration.sh Install Upgrade Packages Processes Native Extended
      - name: Build the image, and write to the Compose cluster
        run: |
          docker compose -f deploy/compose.yaml up --wait
          curl -fsS -X PUT -d hello http://127.0.0.1:7401/v1/kv/greeting
          test "$(curl -fsS http://127.0.0.1:7403/v1/kv/greeting)" = hello
          curl -fsS http://127.0.0.1:7401/ui/proxy/2/v1/status

  publish:
    if: github.event_name == 'push'
    needs: test
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      attestations: write
      contents: write
      id-token: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - uses: actions/download-artifact@d3f86a106a0bac45b974a628896c90dbdf5c8093 # v4.3.0
        with:
          name: dist
          path: dist
      - name: List the files as the release does, without folders
        run: sed -i 's|  nuget/|  |' dist/SHA256SUMS
      - uses: actions/attest-build-provenance@977bb373ede98d70efdf65b84cb5f73e068dcc2a # v3.0.0
        with:
          subject-checksums: dist/SHA256SUMS
      - name: Push the image
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          docker buildx create --use
          docker buildx build --file Containerfile --platform linux/amd64,linux/arm64 --push --tag "ghcr.io/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}" .
      - name: Create a draft release
        run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes "See CHANGELOG.md and docs/install-on-debian.md." dist/*.* dist/nuget/* dist/SHA256SUMS

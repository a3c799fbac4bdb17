name: Nightly

# The slow tier: processes, all analyzers, many seeds, the mutants, the release, the native build, and other programs.
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  integration:
    runs-on: ubuntu-24.04
    # The script installs its tools from Debian. Network namespaces, mounts and systemd need the privileges.
    container:
      image: debian:12
      options: --privileged --init
    timeout-minutes: 300
    steps:
      - name: Install what the script does not install itself
        run: |
          apt-get update && apt-get install -y --no-install-recommends ca-certificates curl git golang-go libicu72 npm procps python3
          curl -fsSL -o /usr/local/bin/micromamba https://github.com/mamba-org/micromamba-releases/releases/latest/download/micromamba-linux-64
          chmod +x /usr/local/bin/micromamba
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - uses: actions/setup-dotnet@d4c94342e560b34958eacfc5d055d21461ed1c5d # v5.0.0
        with:
          global-json-file: global.json
      - uses: actions/setup-node@a0853c24544627f65ddf259abe73b1d18a591444 # v5.0.0
        with:
          node-version-file: .ci/package.json
      - name: Run the default suites
        run: git config --global --add safe.directory "$PWD" && scripts/integration.sh

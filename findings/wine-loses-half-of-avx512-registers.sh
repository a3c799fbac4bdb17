#!/usr/bin/env bash
# Wine 10.0 (Debian 13) with .NET 10.0.0 for Windows, in Wine's Windows 7 mode:
# while another thread collects garbage, Span.CopyTo now and then writes 32 zero
# bytes in place of the upper half of a 512-bit register. Nothing reports it, so
# it looks like a damaged record to whatever verifies a checksum. It does not
# happen on Linux, nor with DOTNET_EnableAVX512=0.
#
# Seen: "linux: right; wine: wrong; wine without AVX-512: right".
# Needs root, a CPU with AVX-512, dotnet 10, mmdebstrap and micromamba.
set -euo pipefail
grep -qw avx512vbmi /proc/cpuinfo || { echo "This CPU has no AVX-512." >&2 && exit 1; }
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
mmdebstrap --quiet --variant=essential --include=wine,wine64 trixie debian
micromamba create -q -y -p "$work/sdk" -c conda-forge --platform win-64 dotnet-sdk=10.0.100
cat >app.cs <<'END'
#:property PublishAot=false
byte[] source = [.. Enumerable.Repeat((byte)0xFF, 16 << 10)];
byte[] target = new byte[source.Length];
new Thread(Collect) { IsBackground = true }.Start();

bool isRight = true;
while (isRight && GC.CollectionCount(0) < 50_000)
{
    target.AsSpan().Clear();
    for (int offset = 0; offset < source.Length; offset += 512)
    {
        source.AsSpan(offset, 512).CopyTo(target.AsSpan(offset));
    }

    // A second look, because the search may have lost a register too.
    isRight = !target.Contains((byte)0) || target.All(value => value != 0);
}

Console.Write(isRight ? "right" : "wrong");

static void Collect()
{
    while (true)
    {
        GC.Collect(0);
        Thread.Sleep(1);
    }
}
END
dotnet build app.cs -c Release -o out -v quiet >&2

export WINEPREFIX=$work/prefix WINEDEBUG=-all WINEDLLOVERRIDES=winedbg.exe=d
# shellcheck disable=SC2016
in_debian() { unshare --mount sh -c 'mount --bind debian/usr /usr && exec "$@"' sh "/usr/lib/wine/$1" "${@:2}"; }
run_under_wine() { in_debian wine64 sdk/dotnet/dotnet.exe out/app.dll 2>>wine.log; }

version=$(in_debian wine64 --version)
echo "$version"
[[ $version == wine-10.0\ * ]]
WINEDLLOVERRIDES=mscoree,mshtml='' in_debian wine64 winecfg -v win7 2>>wine.log
seen="linux: $(dotnet out/app.dll); wine: $(run_under_wine); wine without AVX-512: $(DOTNET_EnableAVX512=0 run_under_wine)"
in_debian wineserver64 --wait
echo "$seen"
[[ $seen == 'linux: right; wine: wrong; wine without AVX-512: right' ]]

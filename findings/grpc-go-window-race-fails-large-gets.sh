#!/usr/bin/env bash
# etcd's Go client 3.4.23 with grpc-go 1.33.3 (Debian 12), against etcd 3.4.23
# and 3.5.30: on a young connection, a few large gets fail with Internal, and
# are not retried. The client enlarges its receive window, but misses a stream
# that is just being opened. It then blames the server for sending too much.
# A fixed window avoids that. Source: grpc/grpc-go, pull request 5494.
#
# Seen: "rpc error: code = Internal desc = unexpected EOF", within two minutes on
# a busy machine. This is a race, so the script tries for ten minutes. Needs
# Debian 12 and Go. ETCD=PATH tries another server.
set -euo pipefail
work=$(mktemp -d)
pid=
trap '[[ -z $pid ]] || { kill -9 "$pid"; wait "$pid" 2>/dev/null || true; }; rm -rf "$work"' EXIT
cd "$work"
# Let apt choose the dependencies, as if nothing were installed.
mapfile -t sources < <(apt-get install -s --no-install-recommends -o Dir::State::status=/dev/null golang-etcd-server-dev |
  awk '$1 == "Inst" && $2 ~ /^golang-.*-dev$/ { print $2 }')
apt-get download -qq etcd-server "${sources[@]}" 2>/dev/null
for package in ./*.deb; do dpkg-deb -x "$package" root; done
grep -F 'Version = "1.33.3"' root/usr/share/gocode/src/google.golang.org/grpc/version.go

cat >main.go <<'GO'
package main

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"

	"go.etcd.io/etcd/clientv3"
)

func check(err error) {
	if err != nil {
		fmt.Println(err)
		os.Exit(0)
	}
}

func main() {
	for round := 0; ; round++ {
		client, err := clientv3.NewFromURL(os.Args[1])
		check(err)
		if round == 0 {
			_, err = client.Put(context.Background(), "k", strings.Repeat("v", 500000))
			check(err)
		}
		var readers sync.WaitGroup
		for i := 0; i < 3; i++ {
			readers.Add(1)
			go func() {
				defer readers.Done()
				for j := 0; j < 4; j++ {
					_, err := client.Get(context.Background(), "k")
					check(err)
				}
			}()
		}
		readers.Wait()
		client.Close()
	}
}
GO
GO111MODULE=off GOPATH=$work/root/usr/share/gocode go build -o reader main.go

etcd=${ETCD:-root/usr/bin/etcd} url=http://127.0.0.1:17390 peer=http://127.0.0.1:17391
"$etcd" --version | sed -n 1p
"$etcd" --data-dir data --listen-client-urls $url --advertise-client-urls $url \
  --listen-peer-urls $peer --initial-advertise-peer-urls $peer --initial-cluster default=$peer 2>log &
pid=$!
seen=$(timeout 600 ./reader $url 2>/dev/null) || true
echo "$seen"
[[ $seen == "rpc error: code = Internal desc = unexpected EOF" ]]

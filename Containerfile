# The image of a release. It takes the programs from dist/, so run scripts/package.sh first:
#
#   docker build -f Containerfile -t raftstore .

FROM --platform=$BUILDPLATFORM docker.io/library/debian:13-slim AS unpack
ARG TARGETARCH
COPY dist/raftstore_*_${TARGETARCH}.deb /raftstore.deb
RUN dpkg-deb --extract /raftstore.deb /package && mkdir -p /state/raftstore

# glibc, OpenSSL and CA certificates, without a shell or a package manager. Debian 13 has OpenSSL 3.5, whose handshakes cost less than those of 3.0.
FROM gcr.io/distroless/base-debian13:nonroot
LABEL org.opencontainers.image.title=RaftStore org.opencontainers.image.licenses=Apache-2.0
COPY --from=unpack /package/usr/bin/ /usr/bin/
COPY --from=unpack /package/usr/share/doc/raftstore/copyright /package/usr/share/doc/raftstore/THIRD-PARTY-NOTICES.gz /usr/share/doc/raftstore/
COPY --from=unpack --chown=65532:65532 /state/raftstore /var/lib/raftstore
USER 65532:65532
ENV RAFTSTORE_DATA=/var/lib/raftstore
VOLUME /var/lib/raftstore
EXPOSE 7400 7500
ENTRYPOINT ["/usr/bin/raftstore"]

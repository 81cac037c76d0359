# docker build -t hyperkv .
# docker run -p 6379:6379 -e HYPERKV_AUTH_PASSWORD=... -v hyperkv:/data hyperkv
#
# docs/docker.md describes the image.

FROM golang:1.27-bookworm AS build
RUN apt-get update && apt-get install -y --no-install-recommends liblmdb-dev librocksdb-dev
WORKDIR /src
COPY . .
# The backends are named, so that a library that does not link fails the build and is not left out.
RUN GOFLAGS=-trimpath make build LMDB=lmdb_static ROCKSDB=rocksdb STATIC=yes
RUN deploy/image/make-root bin/hyperkv out/root && install -d -m 1777 out/volume/data

FROM scratch
# COPY keeps the mode only of folders inside its source. Any uid can write to a new volume.
COPY --from=build --chown=10001:10001 /src/out/volume /
COPY --from=build /src/out/root /
ENV PATH=/usr/bin HYPERKV_CONFIG=/etc/hyperkv/hyperkv.yaml HYPERKV_IMAGE_VOLUME=/data
# By number, so that Kubernetes can tell that it is not root.
USER 10001:10001
# "dir ./" of a redis.conf is the volume. HYPERKV_IMAGE_VOLUME makes the default, ./data, the volume too.
WORKDIR /data
VOLUME /data
# Clients, metrics and health pages, other nodes of a cluster.
EXPOSE 6379 8080 7000
HEALTHCHECK --interval=10s --timeout=5s --start-period=5m CMD ["hyperkv", "health", "--or-readyz"]
ENTRYPOINT ["hyperkv"]
CMD ["serve"]

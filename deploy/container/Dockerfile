# The image described in docs/containers.md. The build context is the root of the source tree.
ARG BUILDER=docker.io/library/debian:13-slim

FROM ${BUILDER} AS build
WORKDIR /src
COPY deploy/install-deps.sh deploy/
COPY deploy/deps deploy/deps
RUN deploy/install-deps.sh build && apt-get install -y --no-install-recommends busybox
COPY . .
RUN cmake --preset release -DLOQUET_TESTS=OFF -DLOQUET_TOOLS=OFF -DLOQUET_SYSTEMD=ON -DLOQUET_URING=ON
RUN cmake --build --preset release -j "$(nproc)" --target loquetd loquet
RUN deploy/container/rootfs.sh /image build/release/server/loquetd build/release/client/cli/loquet
RUN mkdir /empty

FROM scratch
COPY --from=build /image /
# A new volume inherits its owner from this directory.
COPY --from=build --chown=65532:65532 /empty /var/lib/loquet
USER 65532:65532
ENV PATH=/usr/bin
EXPOSE 7311 7312 7313
# Check /livez, not /readyz. Some engines restart unhealthy containers, which does not help a node that is waiting for
# its peers.
HEALTHCHECK --interval=5s --timeout=3s --retries=6 CMD ["wget", "-q", "-Y", "off", "-O", "-", "http://127.0.0.1:7313/livez"]
CMD ["loquetd", "--listen=0.0.0.0:7311", "--admin=0.0.0.0:7313"]

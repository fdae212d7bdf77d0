# The kubun image. Its build context is the directory that scripts/release writes.
ARG BASE=docker.io/library/debian:13-slim
FROM $BASE

RUN apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \
      ca-certificates conmon conntrack iproute2 kubectl nftables runc tini \
 && rm -rf /var/lib/apt/lists/* /var/cache/apt/*.bin /var/cache/ldconfig /var/log/apt /var/log/*.log \
 && install -d -m 1777 /data

# The release calls amd64 "x64". A file that was downloaded has lost its mode.
RUN --mount=type=bind,target=/release \
    install /release/entrypoint /usr/local/bin/entrypoint \
 && install "/release/kubun-linux-$(dpkg --print-architecture | sed s/amd64/x64/)" /usr/local/bin/kubun

LABEL org.opencontainers.image.title=kubun org.opencontainers.image.licenses=Apache-2.0
ENV KUBUN_CLUSTER=/data/cluster KUBECONFIG=/data/cluster/admin.kubeconfig
# The layers of pods' images cannot be on the container's own overlay.
VOLUME /data
EXPOSE 6443
# SIGINT stops the pods first. SIGTERM would leave them running, as for an upgrade.
STOPSIGNAL SIGINT
# Orphaned processes need a parent that reaps them.
ENTRYPOINT ["tini", "--", "entrypoint"]

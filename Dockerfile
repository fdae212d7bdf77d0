# kubun's two images: `node` is a node image for kind, and `standalone` runs a whole cluster in one container.
#
#   docker build -t kubun-node .
#   docker build -t kubun --target standalone .

# Debian 13.
ARG BASE=docker.io/library/debian:13-slim
# Any image with glibc, Node.js and npm.
ARG BUILD_BASE=docker.io/library/node:26-trixie-slim

# For the other architecture, Bun compiles to bytecode, so this stage needs no emulation.
FROM --platform=$BUILDPLATFORM $BUILD_BASE AS compiled
WORKDIR /source
COPY package.json package-lock.json .npmrc ./
RUN npm install --omit=dev --ignore-scripts --no-audit --no-fund
COPY . .
# For `kubun version`, because the context has no .git: --build-arg COMMIT=$(git rev-parse HEAD)
ARG COMMIT
RUN [ -z "$COMMIT" ] || echo "$COMMIT" >release/commit
ARG TARGETARCH
RUN bin/bun scripts/release.ts --out /release --platform "linux-$(echo "$TARGETARCH" | sed s/amd64/x64/)"

FROM scratch AS released
COPY entrypoint kubun-linux-*64 /release/

# scripts/release changes this line in its copy. It cannot be an argument: Podman 4 would skip the stage, and look for an image.
FROM compiled AS executable

FROM $BASE AS common
ARG DEBIAN_FRONTEND=noninteractive
RUN apt-get update \
 && apt-get install -y --no-install-recommends ca-certificates conntrack iproute2 nftables runc \
 && rm -rf /var/lib/apt/lists/* /var/cache/apt/*.bin /var/cache/apt/archives/*.deb /var/cache/ldconfig /var/log/apt /var/log/*.log
LABEL org.opencontainers.image.licenses=Apache-2.0

FROM common AS standalone
ARG DEBIAN_FRONTEND=noninteractive
RUN apt-get update \
 && apt-get install -y --no-install-recommends conmon kubectl slirp4netns tini \
 && rm -rf /var/lib/apt/lists/* /var/cache/apt/*.bin /var/cache/apt/archives/*.deb /var/cache/ldconfig /var/log/apt /var/log/*.log \
 && install -d -m 1777 /data

# The release calls amd64 "x64". A file that was downloaded has lost its mode.
RUN --mount=type=bind,from=executable,source=/release,target=/release \
    install /release/entrypoint /usr/local/bin/entrypoint \
 && install "/release/kubun-linux-$(dpkg --print-architecture | sed s/amd64/x64/)" /usr/local/bin/kubun \
 && mkdir -p /usr/share/doc/kubun && kubun licenses >/usr/share/doc/kubun/THIRD-PARTY-NOTICES.txt

LABEL org.opencontainers.image.title=kubun
ENV KUBUN_CLUSTER=/data/cluster KUBECONFIG=/data/cluster/admin.kubeconfig
# The layers of pods' images cannot be on the container's own overlay.
VOLUME /data
EXPOSE 6443
# SIGINT stops the pods first. SIGTERM would leave them running, as for an upgrade.
STOPSIGNAL SIGINT
# Orphaned processes need a parent that reaps them.
ENTRYPOINT ["tini", "--", "entrypoint"]

FROM common AS node
ARG DEBIAN_FRONTEND=noninteractive
# A minor version such as 1.36, or "latest". Empty for the default of new clusters.
ARG KUBERNETES_VERSION=
# Debian 13's containerd 1.7 and runc 1.1 give pods no user namespaces, and its kubectl 1.32 is within the
# allowed skew only of 1.33. These come from the next Debian, which no other package does.
# Of the CNI plugins, it keeps those that kind's image has, and `bridge` for Flannel.
RUN echo "deb http://deb.debian.org/debian forky main" >/etc/apt/sources.list.d/forky.list \
 && printf 'Package: *\nPin: release n=forky\nPin-Priority: -1\n\nPackage: %s\nPin: release n=forky\nPin-Priority: 990\n' \
      "containerd runc$([ "${KUBERNETES_VERSION#v}" = 1.33 ] || echo ' kubectl')" >/etc/apt/preferences.d/forky \
 && apt-get update \
 && apt-get install -y --no-install-recommends containerd containernetworking-plugins curl e2fsprogs etcd-client ethtool \
      fuse-overlayfs iptables jq kmod kubectl nfs-common open-iscsi pigz procps runc systemd \
 && rm /etc/apt/sources.list.d/forky.list /etc/apt/preferences.d/forky \
 && mkdir -p /opt/cni/bin /etc/cni/net.d /etc/kubernetes/manifests \
 && for plugin in bridge host-local loopback portmap ptp; do mv "/usr/lib/cni/$plugin" /opt/cni/bin; done \
 && rm -rf /usr/lib/cni /usr/bin/containerd-shim /usr/bin/containerd-shim-runc-v1 /etc/machine-id /var/log/README /var/log/journal \
 && rm -rf /var/lib/apt/lists/* /var/cache/apt/*.bin /var/cache/apt/archives/*.deb /var/cache/ldconfig /var/log/apt /var/log/*.log

# A node is privileged, so the units of an ordinary boot would change the host's sysctls, binary formats and consoles.
RUN rm -rf /etc/systemd/system/*.wants /usr/lib/systemd/system/*.target.wants /usr/lib/systemd/system-generators \
 && systemctl add-wants multi-user.target systemd-journald.service containerd.service

RUN --mount=type=bind,from=executable,source=/release,target=/release \
    install "/release/kubun-linux-$(dpkg --print-architecture | sed s/amd64/x64/)" /usr/local/bin/kubun \
 && mkdir -p /usr/share/doc/kubun && kubun licenses >/usr/share/doc/kubun/THIRD-PARTY-NOTICES.txt \
 && ln -s kubun /usr/local/bin/kubeadm \
 && ln -s kubun /usr/local/bin/crictl \
 && mkdir /kind \
 && KUBUN_KUBERNETES_VERSION=$KUBERNETES_VERSION kubeadm version -o short >/kind/version
COPY release/node/ /
RUN chmod 755 /usr/local/bin/entrypoint /usr/local/bin/etcdutl /usr/local/bin/kubelet && systemctl enable kubelet.service

LABEL org.opencontainers.image.title=kubun-node
ENV container=docker KUBUN_CLUSTER=/var/lib/kubun/kind KUBUN_KUBERNETES_VERSION=$KUBERNETES_VERSION
# On this signal, systemd shuts down.
STOPSIGNAL SIGRTMIN+3
ENTRYPOINT ["/usr/local/bin/entrypoint", "/usr/lib/systemd/systemd"]

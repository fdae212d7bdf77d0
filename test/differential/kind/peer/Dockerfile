# A node image with upstream's kubeadm and components, on top of kubun's own node image. The context
# `upstream` has their programs, and `coredns` has CoreDNS.
ARG NODE_IMAGE
FROM $NODE_IMAGE AS images
RUN apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends busybox-static etcd-server
COPY build-images /
RUN --mount=type=bind,from=upstream,target=/upstream --mount=type=bind,from=coredns,target=/coredns \
    sh /build-images

FROM $NODE_IMAGE
# kind's nodes have their images in containerd's content store, and unpack them on first use.
COPY --from=images /var/lib/containerd /var/lib/containerd
RUN rm /usr/local/bin/etcdutl /usr/local/bin/kubeadm /usr/local/bin/kubelet /etc/systemd/system/kube*.service
COPY --from=upstream kubeadm kubelet /usr/bin/
COPY kubelet.service pod-network.service /etc/systemd/system/
COPY prepare-kubelet pod-network /kind/bin/
COPY default-cni.yaml default-storage.yaml /kind/manifests/
RUN kubeadm version -o short >/kind/version && systemctl enable kubelet.service pod-network.service

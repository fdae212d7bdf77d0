// Commands that run until they are stopped, and that 'kubun install' can therefore install as
// services. Each is loaded on demand, to keep startup fast.
import type { Service } from "../model/row.ts";

export const services: readonly Service[] = [
  {
    name: "up",
    lock: "alone",
    work: "start",
    releasesMemoryWhenIdle: true,
    service: "Kubernetes cluster",
    summary: "Starts a cluster on this machine",
    load: async () => (await import("../cluster/up.ts")).default,
  },
  {
    name: "join",
    lock: "alone",
    work: "start",
    releasesMemoryWhenIdle: true,
    service: "Kubernetes node",
    summary: "Adds this machine to a cluster as a worker or a control plane, or starts it again",
    load: async () => (await import("../cluster/join.ts")).default,
  },
  {
    name: "apiserver",
    releasesMemoryWhenIdle: true,
    service: "Kubernetes API server",
    summary: "Runs the Kubernetes API server",
    load: async () => (await import("../components/apiserver.ts")).default,
  },
  {
    name: "store",
    service: "etcd-compatible datastore",
    summary: "Runs an etcd-compatible datastore",
    load: async () => (await import("../components/store.ts")).default,
  },
  {
    name: "controller-manager",
    service: "Kubernetes controller manager",
    summary: "Runs the Kubernetes controller manager",
    load: async () => (await import("../components/controller-manager.ts")).default,
  },
  {
    name: "scheduler",
    service: "Kubernetes scheduler",
    summary: "Runs the Kubernetes scheduler, which assigns pods to nodes",
    load: async () => (await import("../components/scheduler.ts")).default,
  },
  {
    name: "kubelet",
    service: "Kubernetes node agent",
    summary: "Runs the kubelet, which runs a node's pods through a CRI runtime",
    load: async () => (await import("../components/kubelet.ts")).default,
  },
  {
    name: "cri",
    service: "container runtime",
    summary: "Runs the embedded container runtime, which serves the CRI to a kubelet",
    load: async () => (await import("../components/cri.ts")).default,
  },
  {
    name: "proxy",
    service: "Kubernetes service proxy",
    summary: "Runs kube-proxy, which implements Services on this node",
    load: async () => (await import("../components/proxy.ts")).default,
  },
  {
    name: "dns",
    service: "cluster DNS server",
    summary: "Runs the cluster DNS server",
    load: async () => (await import("../components/dns.ts")).default,
  },
  {
    name: "gateway",
    service: "Ingress and Gateway API controller",
    summary: "Runs the controller and reverse proxy for Ingress and Gateway API",
    load: async () => (await import("../components/gateway.ts")).default,
  },
  {
    name: "flannel",
    service: "flannel pod network",
    summary: "Runs flanneld, which routes pod traffic between hosts",
    load: async () => (await import("../components/flannel.ts")).default,
  },
  {
    name: "provisioner",
    service: "local volume provisioner",
    summary: "Provisions PersistentVolumes as directories on this node",
    load: async () => (await import("../components/provisioner.ts")).default,
  },
  {
    name: "csi-controller",
    service: "CSI controller",
    summary: "Provisions, attaches and resizes the volumes of a CSI driver",
    load: async () => (await import("../components/csi-controller.ts")).default,
  },
  {
    name: "simulate",
    service: "simulated Kubernetes nodes",
    summary: "Simulates nodes and their pods in any cluster, like KWOK",
    load: async () => (await import("../components/simulate.ts")).default,
  },
  {
    name: "calico node",
    service: "Calico on this node",
    summary:
      "Runs Calico on a node: pod routes, overlay tunnels, outgoing NAT and network policies",
    load: async () => (await import("../components/calico-node.ts")).default,
  },
  {
    name: "calico kube-controllers",
    service: "Calico controllers",
    summary: "Runs Calico's controllers: automatic host endpoints and LoadBalancer IPs",
    load: async () => (await import("../components/calico-kube-controllers.ts")).default,
  },
  {
    name: "calico felix",
    service: "network policies of this node",
    summary: "Runs Felix, which enforces network policies on this node",
    load: async () => (await import("../components/calico-felix.ts")).default,
  },
  {
    name: "calico bgp",
    service: "BGP speaker of this node",
    summary: "Runs a node's BGP speaker, which routes to pods without an overlay",
    load: async () => (await import("../components/calico-bgp.ts")).default,
  },
];

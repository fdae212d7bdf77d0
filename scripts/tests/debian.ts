// The Debian packages that tests and benchmarks need.
import {
  buildah,
  cniPlugins,
  containerd,
  iproute,
  nodePackages,
  packagesByRuntime,
  type SystemPackage,
} from "../../src/cluster/doctor/packages.ts";

/** The paths of libfaketime, by architecture. */
export const fakeClocks = ["x86_64", "aarch64"].map(
  (cpu) => `/usr/lib/${cpu}-linux-gnu/faketime/libfaketime.so.1`,
);

const etcd: SystemPackage = {
  name: "etcd-server",
  why: "the store's peer",
  files: ["etcd"],
  services: ["etcd.service"],
};
const etcdctl: SystemPackage = {
  name: "etcd-client",
  why: "the store's outside client",
  files: ["etcdctl"],
};
const busybox: SystemPackage = {
  name: "busybox-static",
  why: "content of test images",
  files: ["busybox"],
};
const iperf: SystemPackage = {
  name: "iperf3",
  why: "traffic between pods",
  files: ["iperf3"],
  services: ["iperf3.service"],
};
const ping: SystemPackage = {
  name: "iputils-ping",
  why: "how long packets take between pods",
  files: ["ping"],
};
const h2load: SystemPackage = {
  name: "nghttp2-client",
  why: "outside HTTP/2 clients",
  files: ["h2load"],
};
const dnsperf: SystemPackage = { name: "dnsperf", why: "sends DNS queries", files: ["dnsperf"] };
const ethtool: SystemPackage = {
  name: "ethtool",
  why: "turns off a link's offloads",
  files: ["ethtool"],
};

/** For hosts that are network namespaces, and run no containers. */
const networkPackages = packagesByRuntime.external;

/** What each benchmark installs, by its name. */
export const packagesByBenchmark: Readonly<Record<string, readonly SystemPackage[]>> = {
  api: [etcd],
  backup: [...nodePackages, { name: "zstd", why: "the peer of backups", files: ["zstd"] }],
  boot: nodePackages,
  calico: [...networkPackages, iperf],
  check: [etcd],
  clone: nodePackages,
  console: [],
  controllers: [],
  dns: [dnsperf],
  gateway: [iproute, h2load],
  growth: nodePackages,
  "grpc-web": [],
  job: [...nodePackages, busybox],
  kind: [...nodePackages, cniPlugins, busybox],
  "kind-costs": [...nodePackages, busybox],
  kubelet: [...nodePackages, cniPlugins, busybox],
  library: nodePackages,
  offload: [...networkPackages, iperf, ping, ethtool],
  overlay: [...networkPackages, iperf, ping, ethtool, etcd, etcdctl],
  playground: [],
  rpc: [h2load],
  scale: [],
  scheduler: [],
  services: [...networkPackages, iperf, h2load],
  soak: [...nodePackages, busybox],
  stalls: nodePackages,
  store: [etcd, h2load],
  streams: [...nodePackages, cniPlugins, busybox, etcd],
  tasks: [...nodePackages, cniPlugins, busybox, etcd],
  wasm: [],
};

export const packagesOfBenchmarks = (names: readonly string[]): SystemPackage[] => [
  ...new Set(names.flatMap((name) => packagesByBenchmark[name] ?? [])),
];

export const firefox: SystemPackage = {
  name: "firefox-esr",
  why: "a second browser for the playground",
  files: ["firefox-esr"],
};

/** What builds the node image and runs Docker. */
export const nodeImagePackages: readonly SystemPackage[] = [
  containerd,
  {
    name: "mmdebstrap",
    why: "builds Debian 13, for images and virtual machines",
    files: ["mmdebstrap"],
  },
  {
    name: "debian-archive-keyring",
    why: "verifies Debian's packages",
    files: ["/usr/share/keyrings/debian-archive-keyring.gpg"],
  },
];

export const testPackages: readonly SystemPackage[] = [
  ...packagesOfBenchmarks(Object.keys(packagesByBenchmark)),
  ...nodeImagePackages,
  buildah,
  {
    name: "nginx",
    why: "a peer of the Ingress proxy",
    files: ["nginx"],
    services: ["nginx.service"],
  },
  {
    name: "haproxy",
    why: "a proxy in front of gRPC-Web",
    files: ["haproxy"],
    services: ["haproxy.service"],
  },
  { name: "skopeo", why: "an outside client of the registry", files: ["skopeo"] },
  { name: "curl", why: "outside HTTP client", files: ["curl"] },
  { name: "bind9-dnsutils", why: "outside DNS client", files: ["dig"] },
  { name: "netcat-openbsd", why: "UDP through service addresses", files: ["nc.openbsd"] },
  {
    name: "docker-registry",
    why: "a registry to pull images from",
    files: ["docker-registry"],
    services: ["docker-registry.service"],
  },
  { name: "chromium", why: "calls over gRPC-Web and Connect from a page", files: ["chromium"] },
  {
    name: "chromium-headless-shell",
    why: "the same with a faster start",
    files: ["chromium-headless-shell"],
  },
  { name: "xfsprogs", why: "a file system with reflinks", files: ["mkfs.xfs"] },
  { name: "btrfs-progs", why: "a file system that copies on write", files: ["mkfs.btrfs"] },
  { name: "strace", why: "makes system calls fail", files: ["strace"] },
  {
    name: "libnss3-tools",
    why: "gives Chromium a client certificate",
    files: ["certutil", "pk12util"],
  },
  {
    name: "bird2",
    why: "a peer that speaks BGP",
    files: ["bird", "birdc"],
    services: ["bird.service"],
  },
  { name: "frr", why: "another one", files: ["vtysh"], services: ["frr.service"] },
  { name: "gobgpd", why: "a third one", files: ["gobgpd", "gobgp"], services: ["gobgpd.service"] },
  {
    name: "postgresql",
    why: "a database in a StatefulSet",
    files: ["/usr/lib/postgresql", "pg_ctlcluster"],
    services: ["postgresql.service"],
  },
  { name: "python3-pip", why: "installs the Python client", files: ["pip3"] },
  { name: "jq", why: "the manual's examples", files: ["jq"] },
  { name: "fish", why: "completion in another shell than bash", files: ["fish"] },
  { name: "libfaketime", why: "a clock that jumps", files: fakeClocks },
  { name: "apparmor", why: "reads the profile of containers", files: ["apparmor_parser"] },
  { name: "dbus-daemon", why: "the bus for logind's shutdown signal", files: ["dbus-daemon"] },
  { name: "openssl", why: "another reader and writer of certificates", files: ["openssl"] },
  { name: "e2fsprogs", why: "file systems on loop devices", files: ["mkfs.ext4"] },
  { name: "uidmap", why: "maps the users of a rootless node", files: ["newuidmap"] },
  { name: "slirp4netns", why: "the network of a rootless node", files: ["slirp4netns"] },
  { name: "runsc", why: "gVisor, a sandbox in which no container can run", files: ["runsc"] },
  { name: "sudo", why: "how users become root", files: ["sudo"] },
  { name: "lsof", why: "finds the user of a socket, as on macOS", files: ["lsof"] },
  { name: "unzip", why: "unpacks kubectl 1.35 and Helm", files: ["unzip"] },
];

/** What test/machine and scripts/machine need in addition. */
export const machinePackages: readonly SystemPackage[] = [
  { name: "qemu-system-x86", why: "runs the virtual machines", files: ["qemu-system-x86_64"] },
  { name: "qemu-utils", why: "creates their disks", files: ["qemu-img"] },
  { name: "qemu-user", why: "emulates a CPU without AVX", files: ["qemu-x86_64"] },
  { name: "apt-utils", why: "indexes their apt repository", files: ["apt-ftparchive"] },
  { name: "openssh-client", why: "logs in to them", files: ["ssh"] },
];

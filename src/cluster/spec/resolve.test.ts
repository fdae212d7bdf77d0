import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { DEFAULT_VERSION } from "../../api/version.ts";
import { allFlags } from "../../cmd/cluster/up/flags.ts";
import { renderWithFlagNames, withSpecValues } from "../../cmd/cluster/up/request.ts";
import { parseFlags } from "../../cmd/model/flags.ts";
import { lastKubeconfig } from "../facts/context.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { DataDir } from "../model/data-dir.ts";
import { defaultCidrs, defaultCidrsV6 } from "../model/network-settings.ts";
import { recreateRemedy, remedy } from "../model/remedy.ts";
import { type ClusterSpec, type ResolvedSpec, settingRows, storageOptions } from "../model/spec.ts";
import { unreadChangeWarnings } from "./changes.ts";
import { type ResolveContext, resolveSpec } from "./resolve.ts";

/** A record as the first release wrote it. */
const released: ClusterFile = {
  format: 1,
  id: "0badcafe",
  podCidr: "10.9.0.0/16",
  serviceCidr: "10.8.0.0/16",
  clusterDomain: "example.org",
  createdAt: "2026-01-01T00:00:00.000Z",
  runDir: "/run/kubun/0badcafe",
  server: "https://127.0.0.1:16443",
  kubeconfig: "/tmp/mine",
  runtime: "embedded",
  runtimeEndpoint: "/run/kubun/0badcafe/cri.sock",
  nodes: 3,
};

const remedies = { stop: remedy("down"), recreate: recreateRemedy() };

/** What `up FLAGS` starts. `before` is a record, or the flags that created the cluster. */
async function up(
  flags: string,
  before?: ClusterSpec | string,
  state: ResolveContext["state"] = "stopped",
): Promise<ResolvedSpec> {
  const stored = typeof before === "string" ? await up(before) : before;
  const request = await withSpecValues(
    parseFlags({ name: "up", flags: allFlags }, flags.split(" ").filter(Boolean)),
    async (values) => values,
  );
  return resolveSpec(stored, request, { path: "/data", state, nodeName: "host", remedies });
}

const UDP = "--network flannel --flannel-backend udp";
const PROTOBUF = "application/vnd.kubernetes.protobuf";
const ETCD = "--etcd-servers http://127.0.0.1:2379";

test("a start without flags uses the defaults, or the existing cluster's settings", async () => {
  const shape = {
    runtime: "embedded",
    simulatedNodes: 0,
    controlPlanes: 1,
    nodeName: "host",
  } as const;
  expect(await up("")).toEqual({
    ...shape,
    ...defaultCidrs,
    clusterDomain: "cluster.local",
    kubernetesVersion: DEFAULT_VERSION,
    port: 6443,
    nodes: 1,
  });
  const networks = {
    podCidr: "10.9.0.0/16",
    serviceCidr: "10.8.0.0/16",
    clusterDomain: "example.org",
  };
  expect(await up("", released)).toEqual({ ...shape, ...networks, port: 16_443, nodes: 3 });
});

test("a name changes no other setting of a new cluster", async () => {
  expect(await up("--name a")).toEqual({ ...(await up("")), name: "a" });
});

test.each<[string, ClusterSpec | string | undefined, Partial<ClusterSpec>]>([
  ["--name a", released, { bindAddress: undefined, kubernetesVersion: undefined }],
  ["", "--control-plane-only", { runtime: "none" }],
  ["--nodes 1", "--control-plane-only", { runtime: "embedded" }],
  ["--control-plane-only=false", "--control-plane-only", { runtime: "embedded" }],
  [
    "--port 7443 --runtime containerd --nodes 2",
    released,
    { port: 7443, runtime: "containerd", nodes: 2 },
  ],
  [
    "--port 0 --runtime auto",
    "--port 7443 --runtime containerd",
    { port: 7443, runtime: "containerd" },
  ],
  [
    "",
    "--container-runtime-endpoint unix:///a.sock",
    { runtime: "external", runtimeEndpoint: "/a.sock" },
  ],
  [
    "--runtime embedded",
    "--container-runtime-endpoint /a.sock",
    { runtime: "embedded", runtimeEndpoint: undefined },
  ],
  ["", "--node-name before", { nodeName: "before" }],
  ["--network flannel", undefined, { network: { name: "flannel", backend: "vxlan" } }],
  ["", "--network calico", { network: { name: "calico" } }],
  ["--network bridge", released, { network: undefined }],
  ["", UDP, { network: { name: "flannel", backend: "udp" } }],
  ["--network flannel", UDP, { network: { name: "flannel", backend: "udp" } }],
  ["--flannel-backend udp", UDP, { network: { name: "flannel", backend: "udp" } }],
  ["--ipv6-only", undefined, defaultCidrsV6],
  ["--pod-cidr fd00:1::/56", undefined, { serviceCidr: defaultCidrsV6.serviceCidr }],
  ["", "--feature-gates ImageVolume=false", { featureGates: { ImageVolume: false } }],
  ["--feature-gates=", "--feature-gates ImageVolume=false", { featureGates: {} }],
  ["", `--storage-media-type ${PROTOBUF}`, { storageMediaType: PROTOBUF }],
  [
    "--storage-media-type application/json",
    `--storage-media-type ${PROTOBUF}`,
    { storageMediaType: "application/json" },
  ],
  [
    "--etcd-servers http://b",
    `${ETCD} --etcd-prefix a/ --etcd-cafile /ca`,
    { etcd: { servers: ["http://b"], prefix: "/a" } },
  ],
  ["--tls-san a.test", "", { tlsSans: ["a.test"] }],
])("case %#: up %s", async (flags, before, expected) => {
  const spec = await up(flags, before);
  expect(spec).toEqual({ ...spec, ...expected });
});

const FIXED =
  "which can't change: leave the flag out, choose another --name or --data-dir, or delete the cluster first";

test.each<[string, ClusterSpec | string | undefined, string]>([
  ["--flannel-backend udp", undefined, "--flannel-backend has no effect without --network flannel"],
  [
    "--flannel-backend vxlan",
    released,
    "--flannel-backend has no effect without --network flannel",
  ],
  [
    "--network flannel",
    released,
    `--network flannel: /data holds a cluster made with bridge, ${FIXED}`,
  ],
  ["--network bridge", UDP, `--network bridge: /data holds a cluster made with flannel, ${FIXED}`],
  [
    "--flannel-backend vxlan",
    UDP,
    `--flannel-backend vxlan: /data holds a cluster made with udp, ${FIXED}`,
  ],
  ["--node-name other", "", `--node-name other: /data holds a cluster made with host, ${FIXED}`],
  [
    "--network flannel --container-runtime-endpoint /crio.sock",
    undefined,
    "--network flannel: /crio.sock connects pods as its own CNI configuration says",
  ],
  [
    "--control-planes 1",
    "--control-planes 3",
    "holds a cluster of 3, which can grow and not shrink",
  ],
  ["--ipv6-only --control-planes 3", undefined, "does not support --control-planes"],
  ["--ipv6-only --simulated-nodes 1", undefined, "does not support --simulated-nodes"],
  ["--ipv6-only --node-ip 192.0.2.1", undefined, "need an IPv6 address"],
  ["--ipv6-only", released, FIXED],
  [
    "--pod-cidr fd00:1::/56 --service-cidr 10.96.0.0/12",
    undefined,
    "--service-cidr 10.96.0.0/12: an IPv6-only cluster needs one IPv6 CIDR",
  ],
  ["--control-plane-only --nodes 3", undefined, "--nodes 3 needs a node"],
  ["--etcd-cafile /ca", undefined, "--etcd-cafile needs --etcd-servers"],
  ["--etcd-prefix /other", ETCD, FIXED],
])("case %#: up %s is refused", async (flags, before, message) => {
  expect(await up(flags, before).catch(renderWithFlagNames)).toContain(message);
});

test.each<[string, ClusterSpec | string, string]>([
  ["--port 1", released, "--port 1: the cluster in /data runs with 16443"],
  ["--nodes 1", released, "--nodes 1: the cluster in /data runs with 3"],
  ["--control-plane-only", released, "--control-plane-only: the cluster in /data runs with a node"],
  ["--nodes 1", "--control-plane-only", "the cluster in /data runs without a node"],
  [
    "--feature-gates ImageVolume=false",
    released,
    "--feature-gates: the cluster in /data runs without it",
  ],
  [
    "--tls-san a.test",
    released,
    "--tls-san: the cluster in /data runs without it: run 'kubun down' first",
  ],
  ["--kubelet-arg max-pods=50", released, "--kubelet-arg: the cluster in /data runs without it"],
  ["--kubelet-arg max-pods=50", "--kubelet-arg max-pods=40", "runs with max-pods=40: run"],
  [
    "--feature-gates ImageVolume=true",
    "--feature-gates ImageVolume=false",
    "runs with ImageVolume=false: run",
  ],
])("up %s is refused while the cluster runs", async (flags, before, message) => {
  expect(await up(flags, before, "running").catch(renderWithFlagNames)).toContain(message);
});

test("the runtime stays while containers may run", async () => {
  await up("--runtime embedded", released, "containers");
  await expect(up("--runtime containerd", released, "containers")).rejects.toThrow(
    "nodes.runtime containerd: containers of this cluster run in the embedded runtime",
  );
});

test("the built-in etcd holds JSON, and an external one what kube-apiserver writes", async () => {
  expect(storageOptions(await up(""))).toEqual({ storageMediaType: "application/json" });
  expect(storageOptions(await up(ETCD))).toEqual({
    storageMediaType: PROTOBUF,
    storePrefix: "/registry",
  });
});

test("the kubeconfig stays where it was, unless that directory is gone", () => {
  expect(lastKubeconfig(new DataDir("/data"), released)).toBe("/tmp/mine");
  expect(lastKubeconfig(new DataDir("/data"), { ...released, kubeconfig: "/nowhere/at/all" })).toBe(
    "/data/admin.kubeconfig",
  );
});

test("every field that an error names exists", async () => {
  const files = new Bun.Glob("**/*.ts").scanSync({
    cwd: `${import.meta.dirname}/..`,
    absolute: true,
  });
  const sources = Array.from(files, (file) => readFileSync(file, "utf8")).filter((source) =>
    source.includes("SpecError"),
  );
  const named = sources.flatMap((source) =>
    Array.from(source.matchAll(/(?<!\$)\{([a-z][\w.]*)\}/g), ([, field]) => field),
  );
  expect(named.length).toBeGreaterThan(50);
  expect(named.filter((name) => !settingRows.some(([, { field }]) => field === name))).toEqual([]);
});

test("a new value for a disabled add-on gets a warning", async () => {
  const before = await up("--disable gateway,console");
  expect(unreadChangeWarnings(before, await up("--gateway-api --registry", before))).toEqual([
    "{gateway.installCRDs} has no effect, because the add-on gateway is disabled: add {addons.disable}=gateway-",
  ]);
});

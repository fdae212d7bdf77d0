import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { kubunDistribution } from "../../../cluster/distribution.ts";
import { accept, makePlan } from "../../../cluster/lifecycle/accepted-plan.ts";
import type { ClusterFile } from "../../../cluster/model/cluster-file.ts";
import { DataDir } from "../../../cluster/model/data-dir.ts";
import { chooseDistributionsBy } from "../../../cluster/model/distribution.ts";
import { settingRows } from "../../../cluster/model/spec.ts";
import { flagOf } from "../../../cluster/spec/changes.ts";
import { resolveSpec } from "../../../cluster/spec/resolve.ts";
import { SpecError } from "../../../components/model/spec-error.ts";
import { mergeConfigFile } from "../../model/flag-file.ts";
import { parseFlags } from "../../model/flags.ts";
import { parseRawFlags, settingsText } from "../install/settings-file.ts";
import up from "../up.ts";
import { allFlags } from "./flags.ts";
import { withSpecValues } from "./request.ts";
import { flagsForService, withServiceRequest } from "./service.ts";
import { specFileOf } from "./spec-document.ts";
import { readSpecFile } from "./spec-file.ts";

chooseDistributionsBy(async () => kubunDistribution);

const dir = mkdtempSync(join(tmpdir(), "kubun-spec-"));
afterAll(() => rmSync(dir, { recursive: true, force: true }));

const HEAD = "apiVersion: kubun.dev/v1alpha1\nkind: ClusterSpec\n";

function save(text: string): string {
  writeFileSync(join(dir, "cluster.yaml"), text);
  return join(dir, "cluster.yaml");
}

test("every flag of up has a field, except those about this process and this user", () => {
  const without = Object.keys(allFlags).filter(
    (flag) => !settingRows.some(([key]) => flagOf(key) === flag),
  );
  expect(without.sort()).toEqual([
    "config",
    "data-dir",
    "detach",
    "detached-child",
    "dry-run",
    "kubeconfig",
    "output",
    "owner",
    "preload",
    "request",
    "v",
  ]);
});

test.each([
  [
    `${HEAD}nodes:\n  cont: 3\n`,
    "cluster.yaml:4: nodes.cont: unknown field; did you mean nodes.count?",
  ],
  [
    `${HEAD}podCIDR: 10.0.0.0/16\n`,
    "cluster.yaml:3: podCIDR: unknown field; did you mean networking.podCIDR?",
  ],
  [`${HEAD}dataDir: a\n`, "give --data-dir on the command line"],
  [`${HEAD}nodes: 3\n`, "cluster.yaml:3: nodes: must be a mapping of fields"],
  [
    `${HEAD}nodes:\n  count: 0\n`,
    'cluster.yaml:4: nodes.count: invalid value "0": must be a whole number from 1 to 100',
  ],
  [`${HEAD}nodes:\n  count: [1]\n`, "must be a single value"],
  [`${HEAD}apiServer:\n  tlsSANs: { a: b }\n`, "must be a list"],
  [`${HEAD}apiServer:\n  tlsSANs: ["https://a.test"]\n`, "without a scheme or port"],
  [`${HEAD}addons: { disable: [traefik] }\n`, "must be among dns, "],
  [`${HEAD}kubelet: { config: a.yaml }\n`, "must be the fields of a KubeletConfiguration"],
  [
    "apiVersion: kubun.dev/v1alpha1\nkind: Cluster\n",
    'cluster.yaml:2: kind: must be ClusterSpec, not "Cluster"',
  ],
  [
    "apiVersion: kind.x-k8s.io/v1alpha4\nkind: Cluster\nnodes: [{ role: agent }]\n",
    "cluster.yaml: nodes[0].role: must be",
  ],
  [
    "apiVersion: kubun.dev/v2\nkind: ClusterSpec\n",
    "cluster.yaml:1: apiVersion: this version of kubun reads kubun.dev/v1alpha1",
  ],
])("%j is rejected with its file and line", async (text, message) => {
  await expect(readSpecFile(save(text))).rejects.toThrow(message);
});

test("arguments are a mapping or a list, and paths are relative to the file", async () => {
  const { values } = await readSpecFile(
    save(`${HEAD}apiServer:
  args: { audit-policy-file: policy.yaml, oidc-required-claim: [a=b, c=d], feature-gates: { A: true, B: false } }
kubelet: { args: [--max-pods=010] }
etcd: { caFile: ca.crt }
backup: { to: backups }
addons: { manifests: ./manifests }
`),
  );
  expect(values).toMatchObject({
    apiServerArgs: [
      `audit-policy-file=${dir}/policy.yaml`,
      "oidc-required-claim=a=b",
      "oidc-required-claim=c=d",
      "feature-gates=A=true,B=false",
    ],
    kubeletArgs: ["max-pods=010"],
    etcdCafile: `${dir}/ca.crt`,
    backupTo: `${dir}/backups`,
    manifests: `${dir}/manifests`,
  });
});

test("a file resets the arguments that it leaves out, and neither encryption, the bind address nor the nodes", async () => {
  const { values } = await readSpecFile(save(`${HEAD}apiServer:\n`));
  expect(values).toContainKeys(["apiServerArgs", "featureGates"]);
  expect(
    ["secretsEncryption", "bindAddress", "nodes", "port"].filter((key) => key in values),
  ).toEqual([]);
});

test("flags take precedence, and a later error about a field names its line", async () => {
  const file = save(`${HEAD}nodes: { count: 3 }\nnetworking:\n  mtu: 100\n`);
  const line = parseFlags(up, ["--nodes=2", `--config=${file}`]);
  expect(await withSpecValues(line, async (values) => values)).toMatchObject({
    nodes: 2,
    mtu: 100,
  });
  const failing = (message: string) =>
    withSpecValues(line, () => Promise.reject(new SpecError(message)));
  await expect(failing("{networking.mtu} 100: too small")).rejects.toThrow(
    `${file}:5: networking.mtu: 100: too small`,
  );
  await expect(failing("{nodes.count} 2: too many")).rejects.toThrow(/^nodes.count 2/);
});

test("a flag file is recognized even with the word kind in a comment or a value", async () => {
  const file = save(
    '# like kind: three nodes\nnodes: 3\nnode-label: { kind: small }\napiserver-arg: ["anonymous-auth=false"]\n',
  );
  const { values } = await mergeConfigFile(up, parseFlags(up, ["--config", file]));
  expect(values).toMatchObject({
    config: undefined,
    nodes: 3,
    "node-label": ["", "kind=small"],
    "apiserver-arg": ["", "anonymous-auth=false"],
  });
});

const cluster: ClusterFile = {
  format: 1,
  id: "0",
  runDir: "/run",
  createdAt: "",
  podCidr: "10.1.0.0/16",
  serviceCidr: "10.2.0.0/16",
  clusterDomain: "a.test",
  runtime: "embedded",
  nodes: 2,
  port: 7443,
  nodeName: "box",
  nodeLabels: ["a=", "b=1"],
  nodeTaints: ["c:NoSchedule"],
  ipv6: { podCidr: "fd00:1::/56", serviceCidr: "fd00:2::/112" },
  network: { name: "flannel", backend: "udp" },
  apiServerArgs: [
    "oidc-required-claim=a=b",
    "oidc-required-claim=c=d",
    "audit-policy-file=/etc/policy.yaml",
  ],
  kubeletArgs: ["max-pods=250", "fail-swap-on"],
  schedulerConfig: { profiles: [{ schedulerName: "other" }] },
  secretsEncryption: true,
  disable: ["dns"],
};

test("what `kubun config` prints changes nothing in a running cluster", async () => {
  const { values } = await readSpecFile(save(JSON.stringify(await specFileOf(cluster, "/data"))));
  expect(values).toMatchObject({
    podCidr: "10.1.0.0/16,fd00:1::/56",
    network: "flannel",
    flannelBackend: "udp",
    nodes: 2,
    port: 7443,
  });
  expect(values).toMatchObject({
    apiServerArgs: cluster.apiServerArgs,
    nodeLabels: cluster.nodeLabels,
    secretsEncryption: true,
  });
  expect(() =>
    resolveSpec(cluster, values, { path: "/data", state: "running", nodeName: "host" }),
  ).not.toThrow();
});

test("a service gets absolute paths in arguments, and none that up would refuse", async () => {
  const saved = await flagsForService(
    new Map([["kubelet-arg", ["pod-manifest-path=pods", "max-pods=5"]]]),
  );
  expect(saved.get("kubelet-arg")).toEqual([`pod-manifest-path=${resolve("pods")}`, "max-pods=5"]);
  const file = save(`${HEAD}apiServer: { args: { secure-port: 1 } }\n`);
  const data = new DataDir(join(dir, "data"));
  await expect(
    withServiceRequest(parseFlags(up, [`--config=${file}`]), data, "later", async (request) =>
      accept(await makePlan(data, request), () => {}),
    ),
  ).rejects.toThrow(`${file}:3: apiServer.args: --secure-port=1 is not supported`);
});

test("an installed service reads its ClusterSpec, whose fields replace the flags that were saved before", async () => {
  const file = save(`${HEAD}nodes: { count: 2 }\n`);
  const saved = await settingsText(
    "up",
    "nodes: 3\nport: 7443\n",
    {},
    await flagsForService(await parseRawFlags(up, [`--config=${file}`])),
  );
  expect(saved).toBe(`port: 7443\nconfig: ${file}\n`);
  writeFileSync(join(dir, "up.yaml"), saved);
  const line = await mergeConfigFile(up, parseFlags(up, [`--config=${join(dir, "up.yaml")}`]));
  expect(await withSpecValues(line, async (values) => values)).toMatchObject({
    nodes: 2,
    port: 7443,
  });
});

const requestFrom = async (text: string, ...flags: string[]) =>
  withSpecValues(
    await mergeConfigFile(up, parseFlags(up, ["--config", save(text), ...flags])),
    async (request) => request,
  );

test("kind's file describes the cluster, but leaves its version and context to up", async () => {
  const request = await requestFrom(
    "kind: Cluster\napiVersion: kind.x-k8s.io/v1alpha4\nnodes: [{}, { role: worker }]\n",
    "--name=dev",
  );
  expect(request).toMatchObject({
    nodes: 2,
    isolateNodes: true,
    perNode: [{ name: "dev-control-plane" }, { name: "dev-worker" }],
  });
  expect(request).not.toContainAnyKeys(["kubernetesVersion", "contextPrefix"]);
});

test.each([
  [
    "apiVersion: k3d.io/v1alpha5\nkind: Simple\nagents: 2\nkubeAPI: { hostPort: 1 }\n",
    /agents: nodes.count\n {2}kubeAPI.hostPort: apiServer.port/,
  ],
  [
    "cluster-cidr: 10.42.0.0/16\nkube-apiserver-arg: [a=b]\n",
    /:1: .*"pod-cidr"\?\n.*:2: .*"apiserver-arg"\?/,
  ],
  ["apiVersion: kubun.dev/v1alpha1\nKind: ClusterSpec\n", /add the line "kind: ClusterSpec"/],
  [`${HEAD}nodes:\u00a0\n  count: 2\n`, /line 3 has a no-break space/],
])("%j is rejected with what to write instead", async (text, message) => {
  await expect(requestFrom(text)).rejects.toThrow(message);
});

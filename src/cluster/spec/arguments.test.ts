import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DEFAULT_VERSION } from "../../api/version.ts";
import { commands } from "../../cmd/table.ts";
import { configureApiServer } from "../../components/apiserver/configure.ts";
import { apiServerFlags } from "../../components/apiserver/flags.ts";
import { controllerManagerFlags } from "../../components/controller-manager/flags.ts";
import { kubeletFlags } from "../../components/kubelet/flags.ts";
import { flagTableOf } from "../../components/model/arguments.ts";
import { proxyFlags } from "../../components/proxy/flags.ts";
import { schedulerFlags } from "../../components/scheduler/flags.ts";
import { apiServerArgsOf, type ClusterSpec } from "../model/spec.ts";
import { checkArguments } from "./check.ts";
import { copyInputs } from "./copies.ts";
import { configureNode, expandNodeArguments } from "./node-arguments.ts";

const root = mkdtempSync(join(tmpdir(), "kubun-arguments-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

const specOf = (settings: Partial<ClusterSpec>): ClusterSpec => ({
  podCidr: "10.244.0.0/16",
  serviceCidr: "10.96.0.0/12",
  clusterDomain: "cluster.local",
  ...settings,
});
const base = {
  kubernetesVersion: DEFAULT_VERSION,
  serviceAccount: { issuer: "https://a.test", publicKeysPem: [] },
  enabledAdmission: ["NodeRestriction"],
};
const ignore = () => {};

test("every flag of a component's command either works in a cluster or is refused by name", async () => {
  for (const component of [
    apiServerFlags,
    controllerManagerFlags,
    schedulerFlags,
    kubeletFlags,
    proxyFlags,
  ]) {
    const { flags } = await commands.find(({ name }) => name === component.name)!.load();
    expect(Object.keys(flagTableOf(component)).sort(), component.name).toEqual(
      Object.keys(flags)
        .filter((name) => name !== "version")
        .sort(),
    );
  }
});

test.each<[Partial<ClusterSpec>, string]>([
  [
    { apiServerArgs: ["audit-polcy-file=a"] },
    'apiServer.args: unknown flag "audit-polcy-file" (did you mean audit-policy-file?)',
  ],
  [
    { apiServerArgs: ["secure-port=1"] },
    "--secure-port=1 is not supported: the cluster sets it; use --port",
  ],
  [{ apiServerArgs: ["cors-allowed-origins=a"] }, "does not pin to start/end of host"],
  [{ apiServerArgs: ["audit-policy-file"] }, "audit-policy-file needs a value"],
  [{ apiServerArgs: ["audit-policy-file=none.yaml"] }, "none.yaml: ENOENT"],
  [{ apiServerArgs: ["audit-log-path=-"] }, "name a file"],
  [{ apiServerArgs: ["authorization-mode=RBAC"] }, "need both Node and RBAC"],
  [{ apiServerArgs: ["oidc-client-id=a"] }, "must be specified together"],
  [{ apiServerArgs: ["feature-gates=Nothing=true"] }, "Nothing"],
  [
    { controllerManagerArgs: ["controllers=nothing"] },
    'controllerManager.args: invalid value for flag --controllers: "nothing"',
  ],
  [
    { schedulerConfig: { profiles: [{ plugins: { score: { enabled: [{ name: "Nothing" }] } } }] } },
    "scheduler.config: ",
  ],
  [{ kubeletArgs: ["max-pods=many"] }, 'kubelet.args: invalid value "many" for flag --max-pods'],
  [{ kubeletArgs: ["node-labels=node-role.kubernetes.io/worker="] }, "kubectl label node"],
  [{ kubeletConfig: { maxPods: "many" } }, 'maxPods in kubelet.config: invalid value "many": must'],
  [{ kubeletConfig: { cgroupRoot: "/a" } }, "--cgroup-root=/a is not supported"],
  [{ kubeletConfig: {}, kubeletArgs: ["config=a.yaml"] }, "use either that or a file"],
  [{ proxyArgs: ["proxy-mode=kernelspace"] }, "proxy.args: invalid value"],
])("%j is refused before anything starts", async (settings, message) => {
  await expect(checkArguments(specOf(settings), { path: root })).rejects.toThrow(message);
});

test("a flag that has no effect is a warning", async () => {
  expect(
    await checkArguments(specOf({ apiServerArgs: ["watch-cache=false"] }), { path: root }),
  ).toEqual([expect.stringContaining("--watch-cache is ignored")]);
});

test("arguments add to the cluster's admission plugins and feature gates, and leave other settings alone", async () => {
  const apiServerArgs = [
    "enable-admission-plugins=AlwaysPullImages",
    "feature-gates=MutatingAdmissionPolicy=true",
    "request-timeout=5s",
  ];
  const options = await configureApiServer(
    { ...base, featureGates: { StorageVersionMigrator: true } },
    apiServerArgs,
    ignore,
  );
  expect(options).toMatchObject({
    enabledAdmission: ["NodeRestriction", "AlwaysPullImages"],
    featureGates: { StorageVersionMigrator: true, MutatingAdmissionPolicy: true },
    requestTimeout: 5000,
  });
  expect(options).not.toHaveProperty("compactionInterval");
});

test("a node's configuration file is overridden by the cluster's arguments, and those by the node's own", async () => {
  const config = {
    apiVersion: "kubelet.config.k8s.io/v1beta1",
    kind: "KubeletConfiguration",
    maxPods: 1,
    podPidsLimit: 2,
    containerLogMaxFiles: 3,
  };
  writeFileSync(join(root, "kubelet.json"), JSON.stringify(config));
  const published = await expandNodeArguments(
    { kubeletArgs: ["config=kubelet.json", "max-pods=10", "pod-max-pids=20"] },
    { path: root },
    ignore,
  );
  rmSync(join(root, "kubelet.json"));
  const { kubelet } = await configureNode(
    [published, { kubeletArgs: ["max-pods=100"] }],
    {},
    ignore,
  );
  expect(kubelet.options).toMatchObject({
    maxPods: 100,
    podPidsLimit: 20,
    containerLogMaxFiles: 3,
  });
  expect(kubelet.options).not.toHaveProperty("evictionHard");
});

test("a moved data directory uses its copy of a missing file, and each replica has its own audit log", async () => {
  const [tokens, policy] = [join(root, "tokens.csv"), join(root, "policy.json")];
  const [before, after] = [mkdtempSync(join(root, "d")), join(root, "moved")];
  const spec = specOf({
    apiServerArgs: [
      `token-auth-file=${tokens}`,
      `audit-policy-file=${policy}`,
      "audit-log-path=log/audit.log",
    ],
  });
  writeFileSync(
    policy,
    JSON.stringify({
      apiVersion: "audit.k8s.io/v1",
      kind: "Policy",
      rules: [{ level: "Metadata" }],
    }),
  );
  for (const user of ["first", "second"]) {
    writeFileSync(tokens, `secret,${user},1\n`);
    await copyInputs(spec, { path: before });
  }
  rmSync(tokens);
  renameSync(before, after);
  expect(await checkArguments(spec, { path: after })).toEqual([
    expect.stringContaining(`${tokens} is missing; using the copy`),
  ]);
  const options = await configureApiServer(base, apiServerArgsOf(spec), ignore, {
    dir: { path: after },
    logSuffix: "-2",
  });
  expect(JSON.stringify(options.tokens)).toContain("second");
  expect(options.audit?.path).toBe(join(after, "log/audit-2.log"));
});

test("the credential providers of an isolated node are not looked for on the machine", async () => {
  const kubeletArgs = [
    "image-credential-provider-config=/on-node/config.yaml",
    "image-credential-provider-bin-dir=/on-node",
  ];
  await expect(checkArguments(specOf({ kubeletArgs }), { path: root })).rejects.toThrow("/on-node");
  expect(
    await checkArguments(specOf({ kubeletArgs, perNode: [{ kubeletArgs }], isolateNodes: true }), {
      path: root,
    }),
  ).toEqual([]);
});

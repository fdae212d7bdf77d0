// The checks of a start, on a simulated machine: whatever probes, installs or connects is replaced.
//
// @needs linux
import { afterAll, afterEach, beforeEach, describe, expect, mock, spyOn, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { UsageError } from "../../api/options/usage-error.ts";
import { CONTROLLER } from "../../api/rules/ingress-classes.ts";
import { parseNetwork } from "../../api/rules/ip.ts";
import { MACHINE_LABEL } from "../../api/rules/node-join.ts";
import { SpecError } from "../../components/model/spec-error.ts";
import * as gatewayPolicies from "../../migrations/cluster/11-gateway-policies.ts";
import * as migrations from "../../migrations/cluster/mod.ts";
import { FORMAT } from "../../migrations/format.ts";
import * as guard from "../../network/guard/guard.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import * as catalog from "../catalog/catalog.ts";
import type { JoinToken } from "../credentials/tokens/text.ts";
import { kubunDistribution } from "../distribution.ts";
import { missing, ok, warning } from "../doctor/finding.ts";
import * as noContainers from "../doctor/no-containers.ts";
import * as nodeFacts from "../doctor/node-facts.ts";
import * as probes from "../doctor/probes.ts";
import * as rootless from "../doctor/rootless.ts";
import * as tun from "../doctor/tun.ts";
import * as health from "../health/data-dir.ts";
import * as examine from "../health/examine.ts";
import * as discovery from "../join/discovery.ts";
import * as enroll from "../join/enroll.ts";
import * as workerDir from "../join/worker-dir.ts";
import * as claims from "../machine/claims.ts";
import * as clockCheck from "../machine/clock-check.ts";
import * as sockets from "../machine/listeners.ts";
import * as namespaces from "../machine/namespaces/namespaces.ts";
import * as neighbours from "../machine/neighbours.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { ClusterSettings } from "../model/cluster-settings.ts";
import * as dataDirs from "../model/data-dir.ts";
import { chooseDistributionsBy } from "../model/distribution.ts";
import * as networkChoice from "../model/network-choice.ts";
import type { PortMapping } from "../model/per-node.ts";
import { type Problem, problem } from "../model/problems.ts";
import type { ResolvedSpec, SpecValues } from "../model/spec.ts";
import { ISOLATED_VARIABLE } from "../model/user.ts";
import * as storedObjects from "../processes/read-objects.ts";
import * as statusSocket from "../processes/status-socket.ts";
import { resolveSpec } from "../spec/resolve.ts";
import { Decision } from "./decision.ts";
import { acceptSettings, previewJoin } from "./join-worker.ts";
import { checkHostPorts } from "./machine-checks.ts";
import { checkLaterServiceStart, decideComponents, decideService, previewUp } from "./preview.ts";
import * as proxyMode from "./proxy-mode.ts";
import type { Start } from "./start-request.ts";

chooseDistributionsBy(async () => kubunDistribution);

const root = mkdtempSync(join(tmpdir(), "kubun-decision-"));
afterAll(() => rmSync(root, { recursive: true }));

function put(path: string, text = ""): string {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
  return path;
}

const aFile = put(join(root, "file"));
const badManifests = dirname(put(join(root, "manifests/a.yaml"), "a: ["));
const USER = 1000;
const SERVER = "https://control-plane.invalid:6443";

const soundMachine = () => ({
  uid: 0,
  facts: {} as Partial<nodeFacts.NodeFacts>,
  userFacts: {} as Partial<rootless.RootlessFacts>,
  tunError: undefined as string | undefined,
  namespacesError: undefined as string | undefined,
  hasNamespaces: false,
  isSudoUseless: false,
  hasIptables: true,
  listeners: [] as sockets.Listener[],
  usedCidrs: [] as claims.UsedCidr[],
  disk: [] as Problem[],
  store: [] as Problem[],
  /** The stored objects, by key below the prefix. Text is stored as it is. */
  objects: {} as Record<string, object | string>,
  /** The probe that fails. */
  broken: undefined as "clock" | "format" | "address" | "network" | "node files" | undefined,
  installed: [] as string[],
  needs: undefined as nodeFacts.NodeRequirements | undefined,
});

let machine = soundMachine();

function resetMachine(): void {
  machine = soundMachine();
  delete process.env[ISOLATED_VARIABLE];
}

const faultOf = (probe: typeof machine.broken): string | undefined =>
  machine.broken === probe ? `broken ${probe}` : undefined;

async function probe(name: typeof machine.broken): Promise<void> {
  const fault = faultOf(name);
  if (fault) throw new UsageError(fault);
}

beforeEach(() => {
  resetMachine();
  spyOn(process as { getuid(): number }, "getuid").mockImplementation(() => machine.uid);
  spyOn(nodeFacts, "gatherNodeFacts").mockImplementation(async (_, needs) => {
    machine.needs = needs;
    return {
      root: machine.uid === 0,
      clusterExists: true,
      missingPackages: [],
      supportsDiskImage: true,
      cgroups: { version: 2, controllers: ["cpu", "memory", "pids"] },
      bridgeNetfilter: "loaded",
      selinuxEnforcing: false,
      disk: { free: 2 ** 40 },
      ...machine.facts,
    };
  });
  spyOn(rootless, "gatherRootlessFacts").mockImplementation(() => ({
    user: "jo",
    kernel: "6.12.0",
    missingPackages: [],
    sysctls: [],
    subordinateIdCount: 65_536,
    cgroup: { version: 2, hasUserManager: true, controllers: ["cpu", "memory", "pids"] },
    hasBridgeNetfilter: true,
    hasTun: true,
    ...machine.userFacts,
  }));
  spyOn(noContainers, "installNodePackages").mockImplementation(async (packages) => {
    machine.installed.push(...packages.map(({ name }) => name));
  });
  spyOn(noContainers, "isSudoUseless").mockImplementation(() => machine.isSudoUseless);
  spyOn(noContainers, "checkSudoHelps").mockImplementation(() => {
    if (machine.isSudoUseless) throw new UsageError("sudo is useless");
  });
  spyOn(probes, "probeNamespaces").mockImplementation(async () => machine.namespacesError);
  spyOn(tun, "probeTun").mockImplementation(() => machine.tunError);
  spyOn(namespaces, "namespacesExist").mockImplementation(
    (cluster) => Boolean(cluster.id) && machine.hasNamespaces,
  );
  spyOn(guard, "findBackend").mockImplementation(async () =>
    machine.hasIptables ? "iptables" : undefined,
  );
  spyOn(sockets, "listeners").mockImplementation(() => machine.listeners);
  spyOn(sockets, "processOf").mockReturnValue("nginx");
  spyOn(claims, "cidrsUsedOnMachine").mockImplementation(() => machine.usedCidrs);
  spyOn(neighbours, "localClusterAllocations").mockReturnValue([]);
  spyOn(catalog, "clustersToAvoid").mockReturnValue([]);
  spyOn(dataDirs, "runDirOf").mockReturnValue(join(root, "run"));
  spyOn(health, "diskProblems").mockImplementation(() => machine.disk);
  spyOn(health, "stateProblems").mockReturnValue([]);
  spyOn(examine, "checkDataDirFiles").mockImplementation(() => machine.store);
  spyOn(clockCheck, "clockBehindWarning").mockReturnValue(undefined);
  spyOn(clockCheck, "clockProblem").mockImplementation(() => faultOf("clock"));
  spyOn(migrations, "migrationRefusal").mockImplementation(async () => faultOf("format"));
  spyOn(enroll, "resolveNodeAddress").mockImplementation(() => probe("address").then(() => ""));
  spyOn(networkChoice, "checkNetwork").mockImplementation(() => probe("network"));
  spyOn(kubunDistribution.settings, "checkFiles").mockImplementation(() => probe("node files"));
  spyOn(statusSocket, "fetchStatus").mockRejectedValue(new Error("no answer"));
  spyOn(discovery, "discover").mockResolvedValue({ settings } as discovery.DiscoveryResult);
  spyOn(workerDir, "openSession").mockReturnValue({
    identity: { agent: new MemoryApi() },
    async [Symbol.asyncDispose]() {},
  } as unknown as workerDir.Session);
  spyOn(storedObjects, "readObjects").mockImplementation(async function* () {
    const objects = Object.entries(machine.objects).map(([key, value]) => ({
      key: Buffer.from(`/registry/${key}`),
      value: Buffer.from(typeof value === "string" ? value : JSON.stringify(value)),
      createRevision: 1,
      modRevision: 1,
      version: 1,
      isLeased: false,
    }));
    yield { type: "objects", revision: 1, objects };
  });
});
afterEach(() => {
  mock.restore();
  resetMachine();
});

const defaults = resolveSpec(undefined, {}, { path: root, state: "stopped", nodeName: "one" });
const { podCidr, serviceCidr, clusterDomain, kubernetesVersion } = defaults;
const settings: ClusterSettings = {
  podCidr,
  serviceCidr,
  clusterDomain,
  kubernetesVersion,
  clusterId: "0123abcd",
  firstNode: "one",
};
const running = { pid: process.pid, startTime: dataDirs.processStartTime(process.pid)! };
const old = { format: FORMAT - 1 };
const isolated = { isolateNodes: true };
const worker = { worker: { ca: "", address: "192.0.2.2", settings } };

interface Setup extends Partial<Omit<Start, "stored" | "spec">> {
  /** null for a new cluster. */
  stored?: Partial<ClusterFile> | null;
  spec?: Partial<ResolvedSpec>;
  uid?: number;
  isInside?: boolean;
}

let dirCount = 0;

function dirWith(fields: Partial<ClusterFile> | null = {}): dataDirs.DataDir {
  const dir = new dataDirs.DataDir(join(root, `cluster-${dirCount++}`));
  if (!fields) return dir;
  const identity = { format: FORMAT, id: "0123abcd", createdAt: "", runDir: dir.file("run") };
  const record = { ...defaults, ...identity, server: SERVER, ...fields };
  put(dir.file("cluster.json"), JSON.stringify(migrations.toStoredRecord(record)));
  return dir;
}

/** Later setups add to earlier ones. */
function startOf(...setups: Setup[]): Start {
  const merged = (key: "stored" | "spec") => Object.assign({}, ...setups.map((each) => each[key]));
  const { uid, isInside, ...given }: Setup = Object.assign({}, ...setups);
  machine.uid = uid ?? machine.uid;
  if (isInside) process.env[ISOLATED_VARIABLE] = "1";
  const dir = dirWith(setups.some(({ stored }) => stored === null) ? null : merged("stored"));
  const stored = dir.read();
  const replaced = dataDirs.isRunning(stored) ? stored : undefined;
  const spec = { ...defaults, ...merged("spec") };
  return { way: "up", request: {}, ...given, dir, stored, replaced, spec };
}

const decide = (...setups: Setup[]): Promise<Decision> => new Decision(startOf(...setups)).run();

/** The text of a start's first refusal, or of all of a preview's. */
const refusalOf = (decision: Promise<Decision>): Promise<string> =>
  decision.then(
    ({ refusals }) => refusals.map(({ error }) => error.message).join("\n"),
    (error: unknown) => {
      if (error instanceof UsageError) return error.message;
      throw error;
    },
  );

const statesOf = ({ rows }: Decision, name: string): string[] =>
  rows.filter((row) => row.name === name).map(({ state }) => state);

const listener = (port: number, scope: sockets.Listener["scope"] = "local") => ({
  port,
  scope,
  inode: "1",
});
const otherCluster = (cidr: string): claims.UsedCidr => ({
  cidr: parseNetwork(cidr),
  link: "",
  description: "another cluster's network",
  cluster: "ffffffff",
});
const noNftables = { facts: { nftablesError: "no numgen" } };
const noRunc = { facts: { missingPackages: [{ name: "runc", why: "starts containers" }] } };

const starts = {
  up: {},
  "first up": { stored: null },
  "dry run": { isPreview: true },
  service: { way: "service" },
  restart: { stored: running },
  upgrade: { stored: old },
  "upgrade while running": { stored: { ...old, ...running } },
  "no node": { stored: { runtime: "none" }, spec: { runtime: "none" } },
  rootless: { uid: USER, stored: { rootless: {} } },
  isolated: { stored: isolated, spec: isolated },
  "rootless and isolated": { uid: USER, stored: isolated, spec: isolated },
  "inside the namespaces": { isInside: true, stored: isolated, spec: isolated },
  "inside, not isolated": { isInside: true },
  worker: { way: "worker", stored: worker, joins: { server: SERVER, settings } },
  "worker's dry run": {
    way: "worker",
    stored: worker,
    joins: { server: SERVER, settings },
    isPreview: true,
  },
  components: { way: "components", stored: old },
  "components' dry run": { way: "components", isPreview: true },
} satisfies Record<string, Setup>;

type StartName = keyof typeof starts;

const all = Object.keys(starts) as StartName[];
const except = (names: StartName[], ...left: StartName[]): StartName[] =>
  names.filter((name) => !left.includes(name));
const workers: StartName[] = ["worker", "worker's dry run"];
const components: StartName[] = ["components", "components' dry run"];
const users: StartName[] = ["rootless", "rootless and isolated"];
const inside: StartName[] = ["inside the namespaces", "inside, not isolated"];
const clusters = except(all, ...workers, ...components);
const withNode = except(all, "no node");
const withProxy = except(withNode, ...components);

describe("which starts a check applies to", () => {
  test.each(all)("a sound machine can have the start %p", async (name) => {
    expect(await refusalOf(decide(starts[name]))).toBe("");
  });

  interface Fault extends Setup {
    on?: Partial<typeof machine>;
  }

  const stages = ["request", "machine", "nodes"] as const;

  test.each<[string, (typeof stages)[number], Fault, StartName[]]>([
    [
      "this cluster runs without root",
      "request",
      { stored: { rootless: {} } },
      except(clusters, "first up", ...users),
    ],
    ["--owner needs root", "request", { uid: USER, owner: { uid: 1, gid: 1 } }, clusters],
    ["cannot be a system service", "request", { spec: isolated }, ["service"]],
    ["config cannot be written", "request", { kubeconfig: join(aFile, "config") }, clusters],
    [
      "broken format",
      "machine",
      { on: { broken: "format" } },
      ["upgrade", "upgrade while running"],
    ],
    [
      "cannot be downgraded",
      "machine",
      { request: { kubernetesVersion: "1.36" } },
      ["dry run", "service"],
    ],
    ["is a file: name a directory", "machine", { spec: { backupTo: aFile } }, clusters],
    [
      "must be less than imageGCHighThresholdPercent",
      "machine",
      {
        joins: {
          server: SERVER,
          settings: { ...settings, kubeletArgs: ["image-gc-low-threshold=99"] },
        },
      },
      workers,
    ],
    [
      "broken address",
      "machine",
      { on: { broken: "address" }, request: { nodeIp: "192.0.2.9" } },
      workers,
    ],
    [
      "a node needs root",
      "machine",
      { uid: USER, on: { userFacts: { hasTun: false } } },
      except(clusters, "no node"),
    ],
    ["cannot open /dev/net/tun", "machine", { on: { tunError: "ENOENT" } }, ["isolated"]],
    [
      "sockets cannot be created",
      "machine",
      { stored: { runDir: join(aFile, "run") } },
      except(all, "first up", ...inside),
    ],
    [
      "is a directory: correct that",
      "machine",
      { stored: { kubeconfig: root } },
      except(clusters, "first up", ...inside),
    ],
    [
      "port 5000 is in use",
      "machine",
      { on: { listeners: [listener(5000)] }, spec: { registry: true, registryPort: 5000 } },
      except(clusters, ...inside),
    ],
    [
      "is still running, and was not changed",
      "nodes",
      { on: { disk: [problem("DiskFull", "/")] } },
      ["restart", "upgrade while running"],
    ],
    ["broken clock", "nodes", { on: { broken: "clock" } }, clusters],
    ["StoreDamaged", "nodes", { on: { store: [problem("StoreDamaged", "etcd")] } }, ["dry run"]],
    ["runc is missing", "nodes", { on: noRunc }, withNode],
    [
      "Calico needs nftables",
      "nodes",
      { on: noNftables, spec: { network: { name: "calico" } } },
      withProxy,
    ],
    [
      "has network policies, such as networkpolicies/a/b",
      "nodes",
      { on: { ...noNftables, objects: { "pods/a/a": {}, "networkpolicies/a/b": "k8s:enc:" } } },
      except(withProxy, "first up", ...workers),
    ],
    [
      "neither nftables nor legacy iptables",
      "nodes",
      { on: { ...noNftables, hasIptables: false } },
      except(withProxy, "isolated", ...users, ...inside),
    ],
    ["broken network", "nodes", { on: { broken: "network" } }, except(withNode, ...users)],
    [
      "only one of them can run",
      "nodes",
      { on: { usedCidrs: [otherCluster(podCidr)] } },
      ["dry run", "service", "components' dry run"],
    ],
    [
      "either other machines or",
      "nodes",
      {
        on: { objects: { "minions/two": { metadata: { labels: { [MACHINE_LABEL]: "" } } } } },
        spec: { nodes: 2, network: { name: "calico" }, runtime: "embedded" },
      },
      except(clusters, "first up", "isolated", "inside the namespaces", ...users),
    ],
    [
      "the Corefile in the ConfigMap",
      "nodes",
      { on: { objects: { "configmaps/kube-system/coredns": { data: { Corefile: ". {" } } } } },
      except(clusters, "first up", "no node"),
    ],
    [
      "broken node files",
      "nodes",
      { on: { broken: "node files" } },
      ["dry run", "upgrade while running"],
    ],
    ["would fail to apply", "nodes", { spec: { manifests: badManifests } }, ["dry run"]],
  ])("%p, in the stage %s", async (message, stage, { on, ...fault }, expected) => {
    async function refuses(name: StartName, only?: typeof stage): Promise<boolean> {
      resetMachine();
      Object.assign(machine, on);
      const decision = new Decision(startOf(starts[name], fault));
      return (await refusalOf(decision.run(only))).includes(message);
    }
    const refused = [];
    for (const name of all) if (await refuses(name)) refused.push(name);
    expect(refused).toEqual(expected);
    for (const each of stages) expect(await refuses(expected[0]!, each)).toBe(each === stage);
  });

  test("a policy that would cut off the gateway refuses the upgrade of a cluster with a node", async () => {
    spyOn(gatewayPolicies, "cutOffBackends").mockReturnValue([{ description: "", patch: [] }]);
    const refusal = (name: StartName) => refusalOf(decide(starts[name], { stored: old }));
    for (const name of ["up", "dry run", "service"] as const)
      expect(await refusal(name)).toContain("would cut it off");
    for (const name of ["no node", "worker", "components"] as const)
      expect(await refusal(name)).toBe("");
  });

  test("only a dry run warns of the hosts that the running release serves and this one does not", async () => {
    const status = { ready: true, problems: [], components: [{ pid: 1, version: "0.10.0" }] };
    spyOn(statusSocket, "fetchHealth").mockResolvedValue(status as never);
    const spec = { rules: [{ host: "a.test" }], tls: [{ hosts: ["b.test"] }] };
    machine.objects = {
      "ingressclasses/kubun": { metadata: { name: "kubun" }, spec: { controller: CONTROLLER } },
      "ingress/shop/web": { metadata: { namespace: "shop", name: "web" }, spec },
      "ingress/shop/secret": "k8s:enc:",
    };
    expect((await decide(starts.restart, { isPreview: true })).warnings).toEqual([
      expect.stringMatching(/shop\/web .*b\.test/),
    ]);
    expect((await decide(starts.restart)).warnings).toEqual([]);
  });

  test.each<Setup>([{ kubeconfig: join(root, "new") }, { owner: { uid: 1, gid: 1 } }])(
    "the last kubeconfig does not matter with a new one or a new owner (%#)",
    async (setup) => {
      expect(await refusalOf(decide({ stored: { kubeconfig: root } }, setup))).toBe("");
    },
  );

  test("a conversion announces its backup, unless the cluster has no objects of its own", async () => {
    expect((await decide(starts.upgrade)).notes).toEqual([expect.stringContaining("first saves")]);
    for (const setup of [
      { stored: { format: FORMAT } },
      starts.worker,
      { stored: { server: undefined } },
    ])
      expect((await decide(starts.upgrade, setup)).notes).toEqual([]);
  });
});

describe("the result", () => {
  test("a start stops at its first refusal, and a dry run reports them all", async () => {
    Object.assign(machine, noRunc, { broken: "clock" });
    await expect(decide()).rejects.toThrow(/^broken clock$/);
    expect(machine.installed).toEqual([]);
    const decision = await decide(starts["dry run"]);
    expect(decision.refusals.map(({ check }) => check)).toEqual(["data", "node"]);
    expect(() => decision.throwRefusals()).toThrow(/^broken clock\npods cannot run.*runc/s);
  });

  test("a dry run passes on an unexpected error, unless an earlier refusal explains it", async () => {
    spyOn(nodeFacts, "gatherNodeFacts").mockRejectedValue(new Error("EIO"));
    await expect(decide(starts["dry run"])).rejects.toThrow("EIO");
    machine.broken = "clock";
    expect(await refusalOf(decide(starts["dry run"]))).toBe("broken clock");
  });

  test("each refusal is reported once, and keeps the placeholders of its settings", () => {
    const decision = new Decision(startOf());
    expect(() => decision.throwRefusals()).not.toThrow();
    const first = new UsageError("a is wrong, and b is too");
    decision.refuse("a", first);
    decision.refuse("b", new UsageError("b is too"));
    expect(() => decision.throwRefusals()).toThrow(first.message);
    expect(() => decision.throwRefusals()).not.toThrow(SpecError);
    decision.refuse("c", new SpecError("{apiServer.port} is taken"));
    decision.refuse("d", new UsageError("is taken"));
    expect(() => decision.throwRefusals()).toThrow(
      expect.objectContaining({ template: `${first.message}\n{apiServer.port} is taken` }),
    );
  });

  test("a start prints each warning about the machine once, and none that is a note", () => {
    const decision = new Decision(startOf());
    decision.notes.push("moved", "other");
    decision.rows.push(
      { name: "disk", ...warning("nearly full") },
      { name: "port", ...warning("the port has moved") },
      { name: "bridges", ...ok("fine") },
      { name: "programs", ...missing("absent") },
    );
    using write = spyOn(process.stdout, "write").mockReturnValue(true);
    decision.printRows();
    decision.printRows();
    expect(write.mock.calls.map(([text]) => text).join("")).toBe("! disk  nearly full\n");
  });
});

describe("a node without root", () => {
  const noCgroups = { cgroup: { version: 2, hasUserManager: false, controllers: [] } } as const;

  test.each<[Partial<ResolvedSpec>, RegExp]>([
    [{ runtime: "containerd" }, /other than the embedded one needs root/],
    [{ runtime: "external" }, /other than the embedded one needs root/],
    [{ etcd: { servers: ["https://etcd.invalid:2379"], prefix: "/" } }, /external etcd needs root/],
    [{ nodeIp: "127.0.0.2" }, /on one address of this machine needs root/],
    [{ bindAddress: "127.0.0.2" }, /on one address of this machine needs root/],
    [{ bindAddress: "127.0.0.2", ...isolated }, /^$/],
    [{ bindAddress: "0.0.0.0", allowFrom: [] }, /^$/],
    [{ allowFrom: ["192.0.2.0/24"] }, /^--allow-from needs root/],
  ])("%j gives %p", async (spec, refusal) => {
    const decision = new Decision(startOf(starts.rootless, { spec }));
    expect(await refusalOf(decision.run("machine"))).toMatch(refusal);
  });

  test("a machine that is not prepared gets all remedies at once, and sudo only if that helps", async () => {
    machine.userFacts = { hasTun: false, ...noCgroups };
    const preview = () => decide(starts.rootless, { isPreview: true });
    const fixOf = ({ rows }: Decision) => rows.find(({ name }) => name === "root")!.fix;
    const decision = await preview();
    expect(decision.refusals[0]!.error.message).toMatch(/needs root.*net\/tun.*enable-linger/s);
    expect(["root", "TUN device", "cgroups"].map((name) => statesOf(decision, name))).toEqual([
      ["missing"],
      ["missing"],
      ["warning"],
    ]);
    expect(fixOf(decision)).toStartWith("sudo ");
    machine.isSudoUseless = true;
    expect(fixOf(await preview())).toContain("--simulated-nodes");
    await expect(decide(starts.rootless)).rejects.toThrow("sudo is useless");
  });

  test("limits that cannot be enforced need --allow-unenforced-limits", async () => {
    machine.userFacts = { ...noCgroups, hasBridgeNetfilter: false };
    await expect(decide(starts.rootless)).rejects.toThrow("add --allow-unenforced-limits");
    const refused = await decide(starts.rootless, { isPreview: true });
    expect(statesOf(refused, "cgroups")).toEqual(["missing"]);
    expect(statesOf(refused, "bridges")).toEqual(["warning"]);
    const allowed = await decide(starts.rootless, { spec: { allowUnenforcedLimits: true } });
    expect(["root", "cgroups", "disk"].map((name) => statesOf(allowed, name))).toEqual([
      ["ok"],
      ["warning"],
      ["ok"],
    ]);
  });

  test("the node's check repeats a row of the user's only if it refuses", async () => {
    machine.userFacts = { ...noCgroups };
    machine.facts = { cgroups: { version: 1, controllers: [] } };
    const spec = { allowUnenforcedLimits: true };
    const decision = await decide(starts.rootless, { spec, isPreview: true });
    expect(statesOf(decision, "cgroups")).toEqual(["warning", "missing"]);
  });

  test.each(["rootless", "isolated"] as const)(
    "the namespaces of a cluster that is %s are not judged again, except by a dry run",
    async (name) => {
      Object.assign(machine, { hasNamespaces: true, tunError: "EPERM" });
      machine.userFacts = { hasTun: false };
      expect(await refusalOf(decide(starts[name]))).toBe("");
      for (const setup of [{ isPreview: true }, { stored: null }])
        expect(await refusalOf(decide(starts[name], setup))).toContain("/dev/net/tun");
    },
  );
});

describe("the node", () => {
  const userspace = { proxyArgs: ["proxy-mode=userspace"] };

  test.each<[Setup, has: string[], lacks: string[]]>([
    [{}, ["conmon", "nftables"], ["containerd", "slirp4netns"]],
    [{ spec: { runtime: undefined } }, ["conmon"], ["containerd"]],
    [{ spec: { runtime: "containerd" } }, ["containerd"], ["conmon"]],
    [{ spec: { runtime: "external" } }, ["iproute2"], ["runc"]],
    [{ spec: userspace }, ["conmon"], ["nftables", "conntrack"]],
    [{ spec: isolated }, ["conmon", "slirp4netns"], ["containerd"]],
    [{ spec: { ...isolated, runtime: "containerd" } }, ["containerd", "slirp4netns"], ["conmon"]],
    [{ spec: isolated, isPreview: true }, [], ["runc", "slirp4netns"]],
  ])("a start with %j installs %j, and not %j", async (setup, has, lacks) => {
    await decide(starts.worker, setup);
    expect([...has, ...lacks].filter((name) => machine.installed.includes(name))).toEqual(has);
  });

  test.each<[Setup, string[]]>([
    [{}, []],
    [{ spec: userspace }, ["wantsUserspace"]],
    [{ joins: { server: SERVER, settings: { ...settings, ...userspace } } }, ["wantsUserspace"]],
    [{ spec: { ipv6: { podCidr: "fd00::/56" } } }, ["dualStack"]],
    [{ spec: { network: { name: "none" } } }, ["hasOwnCni"]],
    [{ spec: { allowUnenforcedLimits: true } }, ["allowsUnenforcedLimits"]],
    [{ spec: isolated }, []],
    [{ isPreview: true }, ["isBeforeInstallation"]],
    [{ spec: isolated, isPreview: true }, ["isBeforeNamespaces", "isBeforeInstallation"]],
  ])("with %j, the machine is probed for %j", async (setup, needs) => {
    await decide(starts.worker, setup);
    const flags = Object.entries(machine.needs!).filter(([, value]) => value === true);
    expect(flags.map(([name]) => name)).toEqual(needs);
  });

  test("a refusal names only what is missing, and only the cause where no container can run", async () => {
    Object.assign(machine, noRunc);
    expect((await refusalOf(decide())).match(/^[✓!✗] \w+/gm)).toEqual(["✗ programs"]);
    machine.facts = { ...noRunc.facts, namespacesError: "EPERM" };
    expect(await refusalOf(decide())).toMatch(/^pods cannot run on this machine: cannot create/);
    Object.assign(machine, { tunError: "ENOENT", namespacesError: "ENOSYS" });
    expect(await refusalOf(decide(starts.isolated))).toContain("veth pair (ENOSYS)");
  });

  test("without nftables, the firewall is tested for each IP family, unless policies are optional", async () => {
    machine.hasIptables = false;
    expect(await refusalOf(decide())).toBe("");
    expect(guard.findBackend).not.toHaveBeenCalled();
    Object.assign(machine, noNftables);
    expect(await refusalOf(decide({ spec: { allowUnenforcedPolicies: true } }))).toBe("");
    expect(guard.findBackend).toHaveBeenLastCalledWith(["IPv4"]);
    await refusalOf(decide({ spec: { ipv6: { podCidr: "fd00::/56" } } }));
    expect(guard.findBackend).toHaveBeenLastCalledWith(["IPv4", "IPv6"]);
    machine.broken = "clock";
    const { refusals } = await decide(starts["dry run"]);
    expect(refusals.map(({ check }) => check)).toEqual(["data", "firewall"]);
  });
});

describe("ports on the machine", () => {
  const registry = { registry: true, registryPort: 5000 };
  const mapped = (fields: Partial<PortMapping>, ...others: PortMapping[]) => ({
    portMappings: [{ nodePort: 80, hostPort: 5000, ...fields }, ...others],
  });
  const everywhere = { listenAddress: "0.0.0.0" };
  const elsewhere = { listenAddress: "192.0.2.1" };
  const REGISTRY = /registry's port 5000 is in use/;
  const SHARED = /port 5000 is the registry's/;
  const TAKEN = /: port 5000 is not open on the machine[^;]*$/;
  const FREE = /^$/;

  interface State {
    taken?: sockets.Listener["scope"];
    saved?: number;
    isActive?: boolean;
  }

  test.each<[Partial<ResolvedSpec>, State, RegExp]>([
    [registry, {}, FREE],
    [registry, { taken: "all" }, REGISTRY],
    [registry, { taken: "other" }, FREE],
    [{ registryPort: 5000 }, { taken: "all" }, FREE],
    [{ registry: true, port: 0 }, { taken: "all" }, FREE],
    [{ registry: true }, { taken: "local", saved: 5000 }, REGISTRY],
    [registry, { taken: "local", saved: 5000, isActive: true }, FREE],
    [registry, { taken: "local", saved: 5001, isActive: true }, REGISTRY],
    [{ ...registry, port: 5000 }, {}, /is the API server's/],
    [{ ...registry, ...mapped({}) }, {}, SHARED],
    [{ ...registry, ...mapped(everywhere) }, { isActive: true }, SHARED],
    [{ ...registry, ...mapped(elsewhere) }, {}, FREE],
    [{ ...registry, ...mapped({ protocol: "UDP" }) }, {}, FREE],
    [{ ...registry, ...mapped({ hostPort: 5001 }) }, {}, FREE],
    [{ registry: true, ...mapped({ hostPort: 0 }) }, {}, FREE],
    [mapped({}), {}, FREE],
    [mapped({}, { nodePort: 81, hostPort: 5001 }), { taken: "local" }, TAKEN],
    [mapped({}), { taken: "local", isActive: true }, FREE],
    [mapped({}), { taken: "other" }, FREE],
    [mapped(everywhere), { taken: "other" }, TAKEN],
    [mapped(elsewhere), { taken: "local" }, FREE],
    [mapped({ protocol: "UDP" }), { taken: "all" }, FREE],
  ])("%j with %j gives %p", async (spec, { taken, saved, isActive }, refusal) => {
    const start = startOf({ spec, stored: isActive ? running : {} });
    if (saved) put(start.dir.file("registry/port"), String(saved));
    if (taken) machine.listeners = [listener(5000, taken)];
    const found = await checkHostPorts(start).catch(({ message }: Error) => message);
    expect(found ?? "").toMatch(refusal);
  });

  test.each<[string, Setup, taken: number[], port: number, row: [string, RegExp]]>([
    ["a free port", {}, [], 6443, ["ok", /^6443 is free$/]],
    ["port 0", { spec: { port: 0 } }, [], 0, ["ok", /^any port is free$/]],
    ["its own port", { stored: running }, [6443], 6443, ["ok", /^the cluster runs at https:/]],
    [
      "a taken default",
      { stored: null },
      [6443],
      6444,
      ["ok", /gets port 6444, because nginx has 6443/],
    ],
    ["a lost port", {}, [6443], 6444, ["warning", /gets port 6444, because nginx has 6443/]],
  ])("the dry run of a cluster with %s", async (_, setup, taken, port, [state, text]) => {
    machine.listeners = taken.map((each) => listener(each));
    const { spec, rows, notes } = await decide(starts["dry run"], setup);
    expect(spec.port).toBe(port);
    expect(rows.filter(({ name }) => ["networks", "port"].includes(name))).toMatchObject([
      { state: "ok", message: `pods ${podCidr}, services ${serviceCidr}` },
      { state, message: expect.stringMatching(text) },
    ]);
    expect(notes).toEqual(port === 6444 ? [expect.stringMatching(text)] : []);
  });

  test("separate components may hold their port", async () => {
    machine.listeners = [listener(6443)];
    const decision = await decide(starts["components' dry run"]);
    expect([statesOf(decision, "port"), decision.notes]).toEqual([[], []]);
  });

  test("a new cluster avoids a route, and one that exists is warned of it", async () => {
    machine.usedCidrs = [{ cidr: parseNetwork("10.244.0.0/15"), link: "tun0", description: "VPN" }];
    const created = await decide(starts["dry run"], { stored: null });
    expect(created.spec.podCidr).not.toBe(podCidr);
    expect(created.notes).toEqual([expect.stringContaining(`pods get ${created.spec.podCidr}`)]);
    const existing = await decide(starts["dry run"]);
    expect(existing.spec.podCidr).toBe(podCidr);
    expect([created, existing].map((each) => statesOf(each, "networks"))).toEqual([
      ["ok"],
      ["warning"],
    ]);
  });
});

describe("the dry run of up, and a service", () => {
  const reset: SpecValues = { backupKeep: undefined };

  test.each<[string, Partial<ClusterFile> | null, SpecValues, boolean]>([
    ["a new cluster", null, {}, false],
    ["a stopped one", {}, { backupKeep: 3 }, false],
    ["the same settings", running, {}, false],
    ["a record without a node name", { ...running, nodeName: undefined }, {}, false],
    ["another setting", running, { backupKeep: 3 }, true],
  ])("only a restart is refused for a full disk: %s", async (_, stored, request, restarts) => {
    machine.disk = [problem("DiskFull", "/")];
    const refusal = await refusalOf(previewUp(dirWith(stored), request));
    expect(refusal).toMatch(restarts ? /is still running/ : /^$/);
  });

  test("a user cannot preview the start of root's cluster", async () => {
    machine.uid = USER;
    const dir = dirWith({ owner: { uid: USER, gid: USER } });
    await expect(previewUp(dir, {})).rejects.toThrow("this cluster runs as root");
  });

  test("a service replaces a running cluster, and says which settings it resets", async () => {
    const decideFor = (stored: Partial<ClusterFile> | null, isPreview = false) =>
      decideService(dirWith(stored), reset, { isPreview });
    machine.disk = [problem("DiskFull", "/")];
    expect((await decideFor(null)).warnings).toEqual([]);
    expect((await decideFor({ backupKeep: 3 })).warnings).toEqual([
      expect.stringMatching(/^changing .*3 -> /),
    ]);
    await expect(decideFor(running)).rejects.toThrow("is still running");
    expect((await decideFor(running, true)).refusals).toMatchObject([{ check: "restart" }]);
    const operation = { kind: "delete", process: { pid: 0, start: "" }, keepsVolumes: false };
    await expect(decideFor({ operation } as Partial<ClusterFile>)).rejects.toThrow(/delet/);
  });

  test("a service that starts later is refused only for what fails on any machine", async () => {
    const check = (stored: Partial<ClusterFile> | null, request: SpecValues) =>
      checkLaterServiceStart(dirWith(stored), request);
    Object.assign(machine, noRunc);
    expect(await check(null, { kubernetesVersion: "1.36", backupTo: aFile })).toEqual([]);
    expect(await check({ backupKeep: 3 }, reset)).toEqual([expect.stringMatching(/^changing /)]);
    await expect(
      check({ kubernetesVersion: "1.35" }, { kubernetesVersion: "1.37" }),
    ).rejects.toThrow("one minor version at a time");
    await expect(check(null, isolated)).rejects.toThrow("cannot be a system service");
    const small = { podCidr: "10.244.0.0/23" };
    expect(await check(small, { nodes: 2 })).toEqual([]);
    await expect(check(small, { nodes: 3 })).rejects.toThrow("node 3");
  });

  test("separate components need the node's programs only if they have a node", async () => {
    Object.assign(machine, noRunc);
    const decideFor = (hasNode: boolean) =>
      refusalOf(decideComponents(dirWith(), { hasNode, allowUnenforcedLimits: false }));
    expect(await decideFor(true)).toContain("runc is missing");
    expect(await decideFor(false)).toBe("");
  });
});

describe("a worker", () => {
  const token = { caHash: "0".repeat(64) } as JoinToken;
  const firstJoin = (fields = {}) =>
    previewJoin({ dir: dirWith(null), server: SERVER, token, nodeOptions: {}, ...fields });

  test("a first join needs a URL, a token and a directory without a cluster", async () => {
    expect(await refusalOf(firstJoin())).toBe("");
    for (const fields of [{ server: undefined }, { token: undefined }])
      await expect(firstJoin(fields)).rejects.toThrow("a first join needs a URL and --token");
    await expect(firstJoin({ dir: dirWith() })).rejects.toThrow("holds a cluster of its own");
  });

  test("only a first join is refused for the machine's networks and address", async () => {
    const again = () => refusalOf(previewJoin({ dir: dirWith(worker), nodeOptions: {} }));
    machine.broken = "address";
    expect(await refusalOf(firstJoin())).toBe("broken address");
    machine.usedCidrs = [otherCluster(podCidr)];
    expect(await refusalOf(firstJoin())).toContain(`pod CIDR ${podCidr} overlaps`);
    expect(await again()).toBe("");
  });

  test("a cluster with Calico and several nodes on its machine cannot be joined", async () => {
    const joined = { ...settings, network: { name: "calico" }, hasNamespaces: true } as const;
    const setup = { stored: null, joins: { server: SERVER, settings: joined } };
    await expect(decide(starts.worker, setup)).rejects.toThrow("either other machines or");
  });

  test("a token of another cluster is refused", async () => {
    using _ = spyOn(enroll, "checkSameCluster").mockImplementation(() => {
      throw new UsageError("another CA");
    });
    await expect(firstJoin({ dir: dirWith(worker) })).rejects.toThrow("another CA");
    expect(await refusalOf(firstJoin({ dir: dirWith(worker), token: undefined }))).toBe("");
  });

  test("the cluster's new settings are recorded only if the node can start with them", async () => {
    const record = spyOn(proxyMode, "recordProxyMode").mockResolvedValue();
    const write = spyOn(process.stdout, "write").mockReturnValue(true);
    const dir = dirWith(worker);
    const update = spyOn(dir, "update").mockImplementation((change) => change(dir.read()!));
    Object.assign(machine, noNftables);
    await expect(acceptSettings(dir, { ...settings, network: { name: "calico" } })).rejects.toThrow(
      "Calico needs nftables",
    );
    expect(update).not.toHaveBeenCalled();
    const next = { ...settings, disable: ["dns"] };
    await acceptSettings(dir, next);
    expect(update).toHaveLastReturnedWith(
      expect.objectContaining({ worker: { ...worker.worker, settings: next } }),
    );
    expect(record).toHaveBeenCalledTimes(1);
    expect(write).toHaveBeenLastCalledWith(expect.stringContaining("no numgen"));
  });

  test("a saved kubelet flag that is no longer valid is named with its remedy", async () => {
    const flags = { kubeletArgs: ["image-gc-low-threshold=99"] };
    const refusal = (setup: Setup) => refusalOf(decide(starts.worker, { spec: flags }, setup));
    expect(await refusal({ stored: flags })).toContain("has saved image-gc-low-threshold");
    expect(await refusal({})).toMatch(/must be less than [^\n]*$/);
    expect(await refusal({ spec: { kubeletArgs: [], proxyArgs: ["no-such-flag=1"] } })).toContain(
      "no-such-flag",
    );
  });
});

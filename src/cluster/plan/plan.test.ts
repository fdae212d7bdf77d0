// Tables of facts, and the plans that follow from them.
import { describe, expect, test } from "bun:test";
import { FORMAT } from "../../migrations/format.ts";
import type { Listener } from "../machine/listeners.ts";
import { isError, visible } from "../model/finding.ts";
import type { PortMapping } from "../model/per-node.ts";
import { problem } from "../model/problems.ts";
import type { SpecValues } from "../model/spec.ts";
import type { ProbeName } from "./facts.ts";
import { isFixedByFlags, isSummary } from "./findings.ts";
import type { Plan } from "./plan.ts";
import {
  joinedSettings,
  joins,
  merge,
  planIn,
  previewIn,
  probesIn,
  type World,
} from "./testing/world.ts";

const stepsOf = ({ actions }: Plan): string => actions.map(({ kind }) => kind).join(" ");

/** What a start prints of them. */
const errorsOf = ({ findings }: Plan): string =>
  visible(findings)
    .filter(isError)
    .map(({ code, message }) => `${code}: ${message}`)
    .join("\n");

/** What `doctor` prints of them. */
const rowsOf = ({ findings }: Plan, subject: string): string[] =>
  findings
    .filter((each) => each.subject === subject && !isSummary(each))
    .map(({ severity }) => severity);

const remarksOf = ({ findings }: Plan): string[] =>
  findings.filter(({ subject }) => subject === "start").map(({ code }) => code);

const stopped: World = { saved: {} };
const detached: World = { saved: {}, state: "detached" };
const foreground: World = { saved: {}, state: "running" };
const old: World = { saved: {}, record: { format: FORMAT - 1 } };
const of136: World = { saved: { kubernetesVersion: "1.36" } };
const to137: World = { flags: { kubernetesVersion: "1.37" } };
const changed: World = { flags: { backupKeep: 3 } };
const noNode: World = { saved: { controlPlaneOnly: true } };
const user: World = { isUser: true };
const rootless: World = { ...user, saved: {}, record: { rootless: {} } };
const isolated: World = { saved: { isolateNodes: true } };
const inNamespaces: World = { situation: { namespaces: "entered" } };
const withNamespaces: World = { situation: { namespaces: "usable" } };
const service: World = { request: { handOver: "now" } };
const firstJoin: World = { request: { role: "worker", joins } };
const worker = merge(firstJoin, stopped, {
  record: { worker: { ca: "", address: "192.0.2.2", settings: joinedSettings } },
});
const components: World = { saved: {}, request: { role: "components" } };
const newerPeer: World = { situation: { peers: { versions: { a: "v1.37.3" }, unresponsive: [] } } };

const runc = { name: "runc", why: "starts containers" };
const noRunc: World = { node: { missingPackages: [runc], installCommand: "apk add runc" } };
const noNftables: World = { node: { nftablesError: "no numgen" } };
const readOnlyCgroups: World = {
  node: { cgroups: { version: 2, controllers: ["cpu", "memory", "pids"], error: "EROFS" } },
};
const fullDisk: World = { answers: { restart: { problems: [problem("DiskFull", "/")] } } };

describe("the actions", () => {
  test.each<[string, World[], string]>([
    ["a new cluster", [], "reserve prepare-node start"],
    ["a stopped one", [stopped, changed], "reserve prepare-node start"],
    ["one without a node", [noNode], "reserve start"],
    ["one that runs", [detached], "keep"],
    ["one that runs in the foreground", [foreground], "keep"],
    ["a record without a node name", [detached, { record: { nodeName: undefined } }], "keep"],
    ["another setting", [detached, changed], "reserve prepare-node replace"],
    ["another -v", [detached, { request: { verbosity: 2 } }], "reserve prepare-node replace"],
    [
      "the same -v",
      [detached, { request: { verbosity: 2 }, situation: { runningVerbosity: 2 } }],
      "keep",
    ],
    ["a crashed one", [stopped, { state: "containers" }], "reserve prepare-node start"],
    ["a conversion", [old], "reserve prepare-node save-way-back start"],
    ["an old cluster that keeps running", [detached, old], "keep"],
    [
      "an old cluster that has never run",
      [old, { record: { server: undefined } }],
      "reserve prepare-node start",
    ],
    [
      "an etcd that kubun cannot read",
      [old, { situation: { hasOtherEtcd: true } }],
      "reserve prepare-node start",
    ],
    ["an upgrade", [of136, to137], "reserve prepare-node save-way-back start"],
    [
      "an upgrade while it runs",
      [detached, of136, to137],
      "reserve prepare-node save-way-back replace",
    ],
    ["a newer peer", [of136, newerPeer], "reserve prepare-node save-way-back start"],
    ["a newer peer of one that runs", [detached, of136, newerPeer], "keep"],
    ["a rootless cluster", [rootless], "enter-namespaces reserve prepare-node start"],
    ["a user's control plane", [user, noNode], "reserve start"],
    ["isolated nodes that run", [detached, isolated, withNamespaces], "enter-namespaces keep"],
    ["isolated nodes, from inside", [isolated, inNamespaces], "reserve prepare-node start"],
    ["a missing package", [noRunc], "install-packages reserve prepare-node start"],
    ["a missing package of one that runs", [detached, noRunc], "keep"],
    ["a service", [foreground, service], "reserve prepare-node replace"],
    ["a first join", [firstJoin], "enroll prepare-node start"],
    ["an old worker", [worker, old], "prepare-node start"],
    [
      "a worker that runs, with a token",
      [worker, detached, { request: { joins: { ...joins, hasToken: true } } }],
      "enroll keep",
    ],
    [
      "a worker with a new server",
      [worker, detached, { request: { joins: { ...joins, isNewServer: true } } }],
      "switch-server prepare-node start",
    ],
    [
      "a worker with its own address",
      [worker, detached, { flags: { nodeIp: "192.0.2.2" } }],
      "keep",
    ],
    ["separate components", [components, old], "prepare-node start"],
  ])("of %s", (_, worlds, steps) => {
    for (const plan of [planIn(...worlds), previewIn(...worlds)])
      expect([errorsOf(plan), stepsOf(plan)]).toEqual(["", steps]);
  });
});

describe("a start is refused", () => {
  const userWith = (flags: SpecValues): World => ({ ...user, flags });
  const etcdServers = ["https://etcd.invalid:2379"];

  test.each<[World[], RegExp]>([
    [[{ environment: { version: "1.32" } }], /^RequestInvalid: KUBUN_KUBERNETES_VERSION=1.32/],
    [[{ environment: { imageCacheSize: "10GB" } }], /^RequestInvalid: .*KUBUN_IMAGE_CACHE_SIZE/],
    [[{ flags: { podCidr: "10.244.0.0/23", nodes: 3 } }], /^RequestInvalid: .*node 3/],
    [[stopped, { flags: { kubernetesVersion: "1.36" } }], /cannot be downgraded/],
    [[of136, { flags: { kubernetesVersion: "1.38" } }], /upgrade to 1.37 first/],
    [[foreground, of136, to137], /runs in the foreground or as a service: .*'kill 77'/],
    [[foreground, { request: { verbosity: 2 } }], /^RequestInvalid: cannot apply -v/],
    [[foreground, changed], /^ChangeRefused: .*run STOP first/],
    [[detached, { flags: { mtu: 1400 } }], /^ChangeRefused: \{networking.mtu\} 1400/],
    [[detached, { request: { owner: { uid: 1, gid: 1 } } }], /runs for another user/],
    [[user, detached, noNode, { flags: { nodes: 1 } }], /^ChangeRefused: .*runs without a node/],
    [[stopped, { flags: { clusterDomain: "a.test" } }], /^ChangeRefused: .*can't change/],
    [[worker, detached, changed], /^RequestInvalid: .*run STOP first/],
    [
      [worker, foreground, { request: { joins: { ...joins, isNewServer: true } } }],
      /'kubun install join'/,
    ],
    [[service, { flags: { isolateNodes: true } }], /^ServiceUnsupported/],
    [[stopped, service, { flags: { isolateNodes: true } }], /^ServiceUnsupported/],
    [[{ situation: { isLinux: false } }, user], /^PlatformUnsupported: a node needs Linux/],
    [[{ situation: { isLinux: false } }, noNode], /as your own user, without sudo/],
    [[user, { request: { owner: { uid: 1, gid: 1 } } }], /--owner needs root. Run:\n {2}SUDO/],
    [[userWith({ controlPlanes: 3 })], /replicas\} needs root/],
    [[userWith({ ipv6Only: true })], /IPv6-only cluster does not support rootless/],
    [[userWith({ runtime: "containerd" })], /other than the embedded one needs root/],
    [[userWith({ etcdServers })], /external etcd needs root/],
    [[userWith({ nodeIp: "127.0.0.2" })], /on one address of this machine needs root/],
    [[userWith({ bindAddress: "127.0.0.2" })], /on one address of this machine needs root/],
    [[userWith({ allowFrom: ["192.0.2.0/24"] })], /--allow-from needs root/],
    [
      [isolated, { isolation: { tunError: "ENOENT" } }],
      /^TunUnusable: cannot open \/dev\/net\/tun/,
    ],
    [
      [isolated, { isolation: { tunError: "ENOENT", namespacesError: "ENOSYS" } }],
      /^[^\n]*veth pair \(ENOSYS\)/,
    ],
    [[isolated, { isolation: { missingPackages: [runc] } }], /runc is missing.*install that/],
    [
      [noRunc, { node: { installCommand: undefined } }],
      /^NodeCannotRun: [^\n]*\n✗ programs [^\n]*$/,
    ],
    [[noRunc, { request: { hasInstalled: true } }], /runc is missing/],
    [[noRunc, { node: { programProblems: ["ip is BusyBox's"] } }], /ip is BusyBox's/],
    [
      [noRunc, { node: { namespacesError: "EPERM" } }],
      /^NodeCannotRun: [^\n]*cannot create.*Simulated nodes/s,
    ],
    [[components, readOnlyCgroups], /add --allow-unenforced-limits/],
    [[noNftables, { flags: { network: "calico" } }], /^NoProxyMode: Calico needs nftables/],
    [
      [
        worker,
        noNftables,
        {
          request: {
            joins: { ...joins, settings: { ...joinedSettings, network: { name: "calico" } } },
          },
        },
      ],
      /Calico needs/,
    ],
    [
      [stopped, noNftables, { answers: { policies: { first: "a/b" } } }],
      /^PoliciesUnenforced: .*such as a\/b/,
    ],
    [[detached, changed, fullDisk], /^DiskFull: .*\(DiskFull\): delete/],
    [[foreground, service, fullDisk], /^DiskFull/],
    [
      [
        {
          saved: { network: "calico" },
          flags: { nodes: 2 },
          answers: { "other machines": { exist: true } },
        },
      ],
      /^MachinesCutOff: .*either other machines or/,
    ],
    [
      [
        stopped,
        {
          answers: {
            "other machines": { exist: true },
            networks: { ...joinedSettings, port: 6444, networkNotes: [], portNotes: ["moved"] },
          },
        },
      ],
      /^MachinesCutOff: port 6443 is in use/,
    ],
  ])("case %#", (worlds, error) => {
    for (const plan of [planIn(...worlds), previewIn(...worlds)]) {
      expect(errorsOf(plan)).toMatch(error);
      expect(plan.actions).toEqual([]);
    }
  });

  test.each<[string, World[]]>([
    [
      "a variable's version, if the cluster exists",
      [stopped, { environment: { version: "1.32" } }],
    ],
    ["a variable's version, if a flag replaces it", [to137, { environment: { version: "1.32" } }]],
    [
      "an address of a user's isolated nodes",
      [userWith({ bindAddress: "127.0.0.2", isolateNodes: true })],
    ],
    ["all addresses of a user's machine", [userWith({ bindAddress: "0.0.0.0", allowFrom: [] })]],
    ["a full disk, if nothing restarts", [detached, fullDisk]],
    [
      "policies that the user does without",
      [
        stopped,
        noNftables,
        { flags: { allowUnenforcedPolicies: true }, answers: { policies: { first: "a/b" } } },
      ],
    ],
    ["limits that a flag gives up", [readOnlyCgroups, { flags: { allowUnenforcedLimits: true } }]],
    [
      "limits that the variable gives up",
      [stopped, readOnlyCgroups, { environment: { allowUnenforcedLimits: "1" } }],
    ],
    [
      "the programs of components without a node",
      [components, readOnlyCgroups, { flags: { controlPlaneOnly: true } }],
    ],
    [
      "this machine, if the service starts later",
      [readOnlyCgroups, user, { request: { handOver: "later" } }],
    ],
  ])("but not for %s", (_, worlds) => {
    expect([planIn(...worlds), previewIn(...worlds)].map(errorsOf)).toEqual(["", ""]);
  });

  test("for its first fault, and a dry run names each once", () => {
    const faults = merge(stopped, readOnlyCgroups, {
      refusals: { settings: "a", directories: "a", data: "b" },
    });
    expect(errorsOf(planIn(faults))).toBe("SettingsInvalid: a");
    expect(errorsOf(previewIn(faults)).match(/^\w+(?=:)/gm)).toEqual([
      "SettingsInvalid",
      "DataUnusable",
      "NodeCannotRun",
    ]);
    const rows = previewIn(faults).findings.filter(isFixedByFlags);
    expect(rows.map(({ subject }) => subject)).toEqual(["settings", "cgroups"]);
  });
});

describe("the probes", () => {
  const usual: ProbeName[] = ["settings", "directories", "data", "node", "pod network", "networks"];
  const ofStored: ProbeName[] = ["version", ...usual, "Corefile"];
  const ahead: ProbeName[] = ["last kubeconfig", "etcd", "node files"];

  test.each<[string, World[], ofStart: ProbeName[], ofDryRun: ProbeName[]]>([
    ["a new cluster", [], usual, []],
    ["a stopped one", [stopped], ofStored, ahead],
    ["manifests", [{ flags: { manifests: "m" } }], usual, ["manifests"]],
    [
      "a user's kubeconfig",
      [stopped, { record: { kubeconfig: "/k" } }],
      [...ofStored, "last kubeconfig"],
      ["etcd", "node files"],
    ],
    [
      "a new kubeconfig",
      [stopped, { request: { kubeconfig: "/k" } }],
      [...ofStored, "kubeconfig"],
      ["etcd", "node files"],
    ],
    [
      "one that keeps running",
      [detached],
      ["version"],
      [...usual, "Corefile", "last kubeconfig", "node files"],
    ],
    [
      "a change",
      [detached, changed],
      [...ofStored, "restart", "change"],
      ["last kubeconfig", "node files"],
    ],
    ["a conversion", [old], [...ofStored, "format", "Ingresses", "CRDs"], ahead],
    ["the userspace mode", [stopped, noNftables], [...ofStored, "policies", "firewall"], ahead],
    ["no node", [noNode], ["version", "settings", "directories", "data", "networks"], ahead],
    [
      "a missing package",
      [noRunc],
      ["settings", "directories", "data", "node"],
      ["pod network", "networks"],
    ],
    [
      "a user",
      [user, noNftables],
      ["settings", "rootless", "directories"],
      ["data", "node", "networks"],
    ],
    [
      "another port in existing namespaces",
      [isolated, withNamespaces, { flags: { port: 7443 } }],
      ["version", "settings", "isolation", "directories", "port"],
      ["data", "node", "pod network", "networks", "Corefile", ...ahead],
    ],
    ["a worker", [worker], ["arguments", "join", "directories", "node", "pod network"], []],
    ["components", [components, noNftables], ["directories", "node", "pod network"], ["networks"]],
    ["a later service", [{ request: { handOver: "later" } }], ["service"], []],
    ["a change that deletes", [stopped, { flags: { clusterDomain: "a.test" } }], ["change"], []],
  ])("of %s", (_, worlds, ofStart, ofDryRun) => {
    const probesOf = (looksAhead: boolean): ProbeName[] =>
      probesIn(merge(...worlds), looksAhead)
        .filter((name) => name !== "published ports")
        .toSorted();
    expect(probesOf(false)).toEqual(ofStart.toSorted());
    expect(probesOf(true)).toEqual([...ofStart, ...ofDryRun].toSorted());
  });
});

test.each<[string, World[], string[]]>([
  ["in the foreground", [], ["warning"]],
  ["with isolated nodes", [isolated, { request: { detach: true } }], ["warning"]],
  ["that waits for the status", [{ request: { detach: true } }], []],
])("a blocked port is a finding of a start %s: %#", (_, worlds, rows) => {
  const answers = { "published ports": { problems: [problem("PortBlocked", "6443")] } };
  expect(rowsOf(planIn(...worlds, { answers }), "published ports")).toEqual(rows);
});

describe("the spec, its changes and the remarks", () => {
  test("a first join has its own settings before those of the cluster", () => {
    const settings = { ...joinedSettings, podCidr: "fd00::/56", kubeletArgs: ["max-pods=5"] };
    const flags = { nodeIp: "fd01::2", kubeletArgs: ["max-pods=9"] };
    const { spec } = planIn({ flags, request: { role: "worker", joins: { ...joins, settings } } });
    expect(spec).toMatchObject({ ...flags, podCidr: "fd00::/56" });
  });

  const latest: World = { flags: { kubernetesVersion: "latest" } };
  const environment = { version: "1.34", imageCacheSize: "1Gi" };
  const encrypted: World = { flags: { secretsEncryption: true } };

  test.each<[string, World[], spec: object, changes: number, remarks: string[]]>([
    ["latest, for a new cluster", [latest], { kubernetesVersion: "1.38" }, 1, []],
    [
      "latest, for one that exists",
      [stopped, latest],
      { kubernetesVersion: "1.37" },
      0,
      ["VersionKept"],
    ],
    [
      "latest, for one that has it",
      [{ saved: latest.flags! }, latest],
      { kubernetesVersion: "1.38" },
      0,
      [],
    ],
    [
      "the variables, for a new cluster",
      [{ environment }],
      { kubernetesVersion: "1.34", imageCacheSize: "1Gi" },
      2,
      [],
    ],
    [
      "the variables, for a stopped one",
      [stopped, { environment }],
      { kubernetesVersion: "1.37", imageCacheSize: "1Gi" },
      1,
      [],
    ],
    [
      "the variables, for one that runs",
      [detached, { environment }],
      { kubernetesVersion: "1.37" },
      0,
      [],
    ],
    [
      "an upgrade",
      [of136, to137],
      { kubernetesVersion: "1.37" },
      1,
      ["WayBackSaved", "SettingReset"],
    ],
    [
      "a silent peer",
      [of136, { situation: { peers: { versions: {}, unresponsive: ["a"] } } }],
      {},
      0,
      ["PeerVersionUnknown"],
    ],
    ["encryption", [stopped, encrypted], {}, 1, []],
    [
      "encryption after an upgrade",
      [stopped, encrypted, { situation: { hasWayBack: true } }],
      {},
      1,
      ["WayBackUnencrypted"],
    ],
    [
      "a reset",
      [{ saved: { backupKeep: 3 }, flags: { backupKeep: undefined } }],
      {},
      1,
      ["SettingReset"],
    ],
    ["an unread setting", [noNode, { flags: { registryPort: 5001 } }], {}, 1, ["SettingUnused"]],
    [
      "a taken port",
      [
        {
          answers: {
            networks: { ...joinedSettings, port: 6444, networkNotes: [], portNotes: ["moved"] },
          },
        },
      ],
      { port: 6444 },
      1,
      ["Reallocated"],
    ],
  ])("of %s", (_, worlds, spec, changes, remarks) => {
    const plan = previewIn(...worlds);
    expect(plan.spec).toMatchObject(spec);
    expect([plan.changes.length, remarksOf(plan)]).toEqual([changes, remarks]);
  });

  test("the webhooks that 0.9.0 has skipped are a change", () => {
    const simulated = {
      saved: { controlPlaneOnly: true, simulatedNodes: 1 },
      record: { format: 9 },
    };
    expect(previewIn(simulated).changes).toContain(
      "--skip-simulated-webhooks: true -> false (default)",
    );
  });

  test("a cluster that exists is warned of a new port, and a new one is not", () => {
    const networks = { ...joinedSettings, port: 6444, networkNotes: [], portNotes: ["moved"] };
    const rowOf = (world: World) => rowsOf(previewIn(world, { answers: { networks } }), "port");
    expect([{}, stopped, components].map(rowOf)).toEqual([["ok"], ["warning"], []]);
  });
});

describe("a node without root", () => {
  const noCgroups: World = {
    rootless: { cgroup: { version: 2, hasUserManager: false, controllers: [] } },
  };
  const noTun: World = { rootless: { hasTun: false } };
  const uselessSudo: World = {
    situation: { sudo: { advice: "Run: sudo", command: "sudo", whyUseless: "no_new_privs" } },
  };

  test.each<[World[], RegExp, rows: Record<string, string[]>]>([
    [
      [noTun, noCgroups],
      /needs root.*net\/tun.*enable-linger.*SUDO$/s,
      { root: ["error"], "TUN device": ["error"], cgroups: ["warning"] },
    ],
    [[noTun, uselessSudo], /no_new_privs.*SIMULATE$/s, { root: ["error"] }],
    [[noCgroups], /add --allow-unenforced-limits.*SUDO$/s, { root: ["ok"], cgroups: ["error"] }],
    [[noCgroups, uselessSudo], /add --allow-unenforced-limits(?!.*Run:)/s, {}],
    [
      [noCgroups, { flags: { allowUnenforcedLimits: true } }],
      /^$/,
      { cgroups: ["warning"], disk: ["ok"] },
    ],
  ])("case %#", (worlds, error, rows) => {
    expect(errorsOf(planIn(rootless, ...worlds))).toMatch(error);
    for (const [subject, severities] of Object.entries(rows))
      expect([subject, rowsOf(previewIn(rootless, ...worlds), subject)]).toEqual([
        subject,
        severities,
      ]);
  });

  test("namespaces that exist are checked only for the next start", () => {
    expect(errorsOf(planIn(rootless, withNamespaces, noTun))).toBe("");
    expect(errorsOf(previewIn(rootless, withNamespaces, noTun))).toContain("/dev/net/tun");
  });
});

describe("ports on the machine", () => {
  const registry = { registry: true, registryPort: 5000 };
  const mapped = (fields: Partial<PortMapping>, ...others: PortMapping[]): SpecValues => ({
    isolateNodes: true,
    portMappings: [{ nodePort: 80, hostPort: 5000, ...fields }, ...others],
  });
  const everywhere = { listenAddress: "0.0.0.0" };
  const elsewhere = { listenAddress: "192.0.2.1" };
  const REGISTRY = /registry's port 5000 is in use/;
  const SHARED = /port 5000 is the registry's/;
  const TAKEN = /: port 5000 is not open on the machine[^;]*$/;
  const FREE = /^$/;

  test.each<
    [SpecValues, { taken?: Listener["scope"]; saved?: number; isActive?: boolean }, RegExp]
  >([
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
  ])("%j with %j gives %p", (saved, { taken, saved: savedRegistryPort = 0, isActive }, error) => {
    const listeners = taken ? [{ port: 5000, scope: taken, inode: "1" }] : [];
    const state = isActive ? "containers" : "stopped";
    const plan = planIn({ saved, state, answers: { ports: { listeners, savedRegistryPort } } });
    expect(errorsOf(plan)).toMatch(error);
  });
});

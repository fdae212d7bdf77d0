// Which test files each tier runs, and how they are grouped into processes.
import { basename, dirname } from "node:path";

export const tiers = ["unit", "system", "e2e", "machine"] as const;
export type Tier = (typeof tiers)[number];

/** One `bun test` process. */
export interface Job {
  title: string;
  tier: Tier;
  files: readonly string[];
  env: Readonly<Record<string, string>>;
  /** Whether it needs the machine's network, to download packages. */
  isOnline: boolean;
  /**
   * "first": it gets the CPUs before other jobs, and no second such job runs beside it. "all": no
   * job runs beside it.
   */
  cpu: "shared" | "first" | "all";
}

export interface Selection {
  /** Runs end-to-end files with every runtime and store. */
  isExhaustive: boolean;
  /** KUBUN_E2E_RUNTIME and KUBUN_E2E_STORE: only that runtime or store. */
  runtime?: string;
  store?: string;
}

/** Whether two jobs must not run at the same time. */
export const conflicts = (a: Job, b: Job): boolean =>
  a.cpu === "all" || b.cpu === "all" || (a.cpu === "first" && b.cpu === "first");

export function tierOf(file: string): Tier {
  if (file.startsWith("test/machine/")) return "machine";
  if (file.startsWith("test/e2e/")) return "e2e";
  return file.startsWith("test/") || file.endsWith(".system.test.ts") ? "system" : "unit";
}

/** What `test:all` can run separately. */
export const parts = [
  "unit",
  "system",
  "differential",
  "e2e",
  "containerd",
  "stores",
  "soak",
  "machine",
] as const;
export type Part = (typeof parts)[number];

export function partOf({ tier, files: [file = ""], env }: Job): Part {
  if (file.startsWith("test/differential/")) return "differential";
  if (tier !== "e2e") return tier;
  if (env.KUBUN_E2E_RUNTIME !== "embedded") return "containerd";
  if (env.KUBUN_E2E_STORE !== "embedded") return "stores";
  return nameOf(file) === "soak" ? "soak" : "e2e";
}

/**
 * Unit test files share a process because loading the modules costs more than most of their tests.
 */
const FILES_PER_PROCESS = 24;

/** End-to-end files that the runtime makes no difference to, or that choose it themselves. */
const runtimeIndependent: readonly string[] = [
  "join",
  "join-problems",
  "action",
  "rehearsal",
  "bad-input",
  "certificates",
  "churn",
  "commands",
  "components",
  "console",
  "control-planes",
  "deno",
  "disturbances",
  "docs",
  "edge",
  "example-suites",
  "firewalls",
  "first-run",
  "flannel",
  "generations",
  "go-clients",
  "grpc-clients",
  "health",
  "in-container",
  "install",
  "isolated-lifecycle",
  "isolated-nodes",
  "kind",
  "kind-parity",
  "node-boundary",
  "long-requests",
  "machine-changes",
  "machines",
  "networks",
  "node-image",
  "outside-store",
  "release",
  "rootless",
  "run",
  "security",
  "services",
  "shared-host",
  "soak",
  "sudo",
  "surroundings",
  "version-upgrade",
  "web",
  "web-upgrade",
];

/**
 * End-to-end files that also run on containerd and on other stores in `test:e2e`. `test:all` runs
 * the rest too.
 */
const onContainerd: readonly string[] = ["hello"];
const onOtherStores: readonly string[] = ["hello"];
const onOtherStoresInAll: readonly string[] = ["hello", "kubectl", "helm", "clients", "resilience"];

/** Differential tests that `test:all` also runs against the web build. */
const onWebBuild: readonly string[] = [
  "test/differential/api/api.test.ts",
  "test/differential/api/generated.test.ts",
];

/**
 * These run several control planes, whose elections and health checks time out after a second, or a
 * full node.
 */
const needingCpu: readonly string[] = [
  "full-node",
  "certificates",
  "console",
  "control-planes",
  "control-plane-machines",
  "generations",
  "rotation",
  "machine-changes",
];

/** Started first, so that no long job is left to run alone at the end. */
const longestFirst: readonly string[] = [
  "node-image",
  "control-planes",
  "control-plane-machines",
  "console",
  "docs",
  "nodes",
  "install",
  "machines",
  "upgrade",
  "pods",
];

const nameOf = (file: string): string => basename(file, ".test.ts");

function unitJobs(files: readonly string[]): Job[] {
  const packages = Map.groupBy(files, (file) => dirname(file).split("/", 2).join("/"));
  return [...packages]
    .sort(([, a], [, b]) => b.length - a.length)
    .flatMap(([name, members]) => {
      const count = Math.ceil(members.length / FILES_PER_PROCESS);
      const size = Math.ceil(members.length / count);
      return Array.from({ length: count }, (_, i): Job => {
        const title = count > 1 ? `${name} (${i + 1}/${count})` : name;
        return {
          title,
          tier: "unit",
          files: members.slice(i * size, (i + 1) * size),
          env: {},
          isOnline: false,
          cpu: "shared",
        };
      });
    });
}

function e2eJobs(file: string, { isExhaustive, runtime, store }: Selection): Job[] {
  const name = nameOf(file);
  const variants = [{ runtime: "embedded", store: "embedded" }];
  if (
    isExhaustive || runtime === "containerd"
      ? !runtimeIndependent.includes(name)
      : onContainerd.includes(name)
  )
    variants.push({ runtime: "containerd", store: "embedded" });
  if ((isExhaustive || store ? onOtherStoresInAll : onOtherStores).includes(name))
    variants.push(
      { runtime: "embedded", store: "cluster" },
      { runtime: "embedded", store: "etcd" },
    );
  return variants
    .filter(
      (variant) =>
        variant.runtime === (runtime ?? variant.runtime) &&
        variant.store === (store ?? variant.store),
    )
    .map((variant) => ({
      title:
        variant.runtime !== "embedded"
          ? `${file} (${variant.runtime})`
          : variant.store !== "embedded"
            ? `${file} (store: ${variant.store})`
            : file,
      tier: "e2e",
      files: [file],
      env: { KUBUN_E2E_RUNTIME: variant.runtime, KUBUN_E2E_STORE: variant.store },
      isOnline: [
        "first-run",
        "install",
        "kind-parity",
        "node-image",
        "rehearsal",
        "release",
      ].includes(name),
      cpu: name === "soak" ? "all" : needingCpu.includes(name) ? "first" : "shared",
    }));
}

/**
 * The jobs for test files, given relative to the repository, in the order in which to start them.
 */
export function plan(files: readonly string[], selection: Selection): Job[] {
  const {
    unit = [],
    system = [],
    e2e = [],
    machine = [],
  } = Object.groupBy(files.toSorted(), tierOf);
  const rank = (file: string): number =>
    longestFirst.includes(nameOf(file)) ? longestFirst.indexOf(nameOf(file)) : longestFirst.length;
  const singleFileJob = (file: string): Job => {
    const tier = tierOf(file);
    return {
      title: file,
      tier,
      files: [file],
      env: {},
      isOnline: tier === "machine",
      cpu: tier === "machine" ? "all" : "shared",
    };
  };
  const webJob = (file: string): Job => ({
    ...singleFileJob(file),
    title: `${file} (kubun/web)`,
    env: { KUBUN_WEB: "1" },
  });
  return [
    ...unitJobs(unit),
    ...e2e.toSorted((a, b) => rank(a) - rank(b)).flatMap((file) => e2eJobs(file, selection)),
    // Those of test/store are the long ones.
    ...system
      .toSorted((a, b) => Number(b.startsWith("test/")) - Number(a.startsWith("test/")))
      .map(singleFileJob),
    ...system.filter((file) => selection.isExhaustive && onWebBuild.includes(file)).map(webJob),
    ...machine.map(singleFileJob),
  ];
}

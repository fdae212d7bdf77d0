// A cluster of its own for a test file, started the way a user does it, with
// networks that no other cluster of this machine has.

import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { WAKE_LOOP } from "../../../src/client/loop-detector.ts";
import { executable } from "../../../src/testing/executable.ts";
import { until as untilHolds } from "../../../src/testing/until.ts";
import type { OwnMachine } from "./own-machine.ts";
import type { OutsideStore } from "./stores.ts";
import { kubectlOnPath, root } from "./tools.ts";

export interface Result {
  code: number;
  stdout: string;
  stderr: string;
}

export interface RunOptions {
  env?: Record<string, string>;
  cwd?: string;
  stdin?: string | Uint8Array;
  /** Milliseconds; then it is killed and the result has code -1. */
  timeout?: number;
  /** Where it runs instead of on this machine. */
  machine?: OwnMachine;
}

/** Runs a program to its end. */
export async function run(command: string[], options: RunOptions = {}): Promise<Result> {
  const p = Bun.spawn(options.machine?.inside(command) ?? command, {
    cwd: options.cwd ?? root,
    env: { ...process.env, ...options.env },
    stdin: options.stdin === undefined ? "ignore" : new Blob([options.stdin as string]),
    stdout: "pipe",
    stderr: "pipe",
  });
  let late = false;
  const timer = setTimeout(() => {
    late = true;
    p.kill("SIGKILL");
  }, options.timeout ?? 120_000);
  const [stdout, stderr, code] = await Promise.all([
    new Response(p.stdout).text(),
    new Response(p.stderr).text(),
    p.exited,
  ]);
  clearTimeout(timer);
  return { code: late ? -1 : code, stdout, stderr };
}

/** Runs a program that has to succeed; returns what it printed. */
export async function ok(command: string[], options: RunOptions = {}): Promise<string> {
  const r = await run(command, options);
  if (r.code !== 0)
    throw new Error(`${command.join(" ")}: exit code ${r.code}\n${r.stdout}${r.stderr}`);
  return r.stdout;
}

/** Waits for a condition through any error. A timeout reports the state of the clusters. */
export const until: typeof untilHolds = (description, condition, options) =>
  untilHolds(description, condition, { isRetriable: () => true, details: diagnoses, ...options });

export const runtime = (process.env.KUBUN_E2E_RUNTIME ?? "embedded") as "embedded" | "containerd";

/** This checkout's kubun, without npm in front. */
export const program: readonly string[] = [executable];

/** `kubun ARGS` as a user runs it. */
export const kubun = (args: string[], options: RunOptions = {}) =>
  run([...program, ...args], options);

// Networks are drawn per process, so that clusters of several test files can
// stand side by side, and not from those the machine has.
const routes = Bun.spawnSync(["ip", "-4", "route"], { stdout: "pipe" }).stdout.toString();
let slot = process.pid % 200;
const networks = (n: number) => ({ pods: `10.${40 + n}.`, services: `172.${16 + (n % 16)}.` });
const taken = (prefix: string) =>
  [` ${prefix}`, `\n${prefix}`].some((start) => `\n${routes}`.includes(start));
for (let i = 0; i < 200 && Object.values(networks(slot)).some(taken); i++) slot = (slot + 1) % 200;

/** The running clusters, whose state is printed when a wait times out. */
const clusters = new Set<TestCluster>();

const diagnoses = async () =>
  (await Promise.all([...clusters].map((c) => c.diagnosis()))).join("\n");

/** Commands of kubectl that wait, so that their failure says little of why. */
const waits = new Set(["rollout", "wait", "run"]);

export interface TestClusterOptions {
  /** Deleted with the cluster, whose data is in its subdirectory `data`; by default a new one. */
  dir?: string;
  /**
   * Where it runs; its networks, port and data directory are then `up`'s own choice, unless flags
   * say more.
   */
  machine?: OwnMachine;
  /** The command that is `kubun`, where it is not this checkout's. */
  program?: readonly string[];
}

export class TestCluster implements AsyncDisposable {
  readonly dir: string;
  readonly kubeconfig: string;
  readonly flags: string[];
  readonly #store: OutsideStore | undefined;
  readonly #machine: OwnMachine | undefined;
  /** What starts and stops it from now on. */
  program: readonly string[];

  private constructor(
    dir: string,
    extra: string[],
    store: OutsideStore | undefined,
    options: TestClusterOptions,
  ) {
    const { machine } = options;
    this.#store = store;
    this.#machine = machine;
    this.program = options.program ?? program;
    this.dir = dir;
    this.kubeconfig = join(dir, "data", "admin.kubeconfig");
    this.flags = [
      `--data-dir=${join(dir, "data")}`,
      ...(machine
        ? []
        : [
            "--port=0",
            `--pod-cidr=${networks(slot).pods}0.0/16`,
            `--service-cidr=${networks(slot).services}${16 * (slot % 14)}.0/20`,
          ]),
      `--runtime=${runtime}`,
      ...(store?.flags ?? []),
      ...extra,
    ];
  }

  static async up(extra: string[] = [], options: TestClusterOptions = {}): Promise<TestCluster> {
    const dir = options.dir ?? mkdtempSync(join(tmpdir(), "kubun-e2e-"));
    const { startStore, storeKind } = await import("./stores.ts");
    const store = storeKind === "embedded" ? undefined : await startStore(storeKind);
    const cluster = new TestCluster(dir, extra, store, options);
    try {
      await cluster.start();
    } catch (e) {
      await cluster[Symbol.asyncDispose]();
      throw e;
    }
    clusters.add(cluster);
    return cluster;
  }

  get dataDir(): string {
    return join(this.dir, "data");
  }

  /** `kubun ARGS` where the cluster runs. */
  kubun(args: string[], options: RunOptions = {}): Promise<Result> {
    return run([...this.program, ...args], { machine: this.#machine, ...options });
  }

  /** Starts it, or starts it again; returns what `up` printed. */
  async start(): Promise<string> {
    const r = await this.kubun(["up", "--detach", ...this.flags], { timeout: 180_000 });
    if (r.code !== 0)
      throw new Error(`up: exit code ${r.code}\n${r.stdout}${r.stderr}\n${this.log()}`);
    return r.stdout;
  }

  /** cluster.json: id, pid, server, … */
  get state(): Record<
    "id" | "nodeName" | "server" | "podCidr" | "serviceCidr" | "runDir" | "runtimeEndpoint",
    string
  > & { pid: number } {
    return JSON.parse(readFileSync(join(this.dataDir, "cluster.json"), "utf8"));
  }

  /** The end of kubun's log, for error messages. */
  log(): string {
    try {
      return readFileSync(join(this.dataDir, "log/kubun.log"), "utf8")
        .split("\n")
        .slice(-40)
        .join("\n");
    } catch {
      return "(no log)";
    }
  }

  /**
   * What a person would look at first: nodes, pods, those that aren't ready, events and the log.
   */
  async diagnosis(): Promise<string> {
    const unready = [
      'go-template={{range .items}}{{$p := .}}{{range .status.conditions}}{{if eq .type "Ready"}}{{if ne .status "True"}}',
      "{{$p.metadata.namespace}}/{{$p.metadata.name}} {{end}}{{end}}{{end}}{{end}}",
    ].join("");
    const say = async (args: string[]) => {
      const { stdout, stderr } = await this.tryKubectl(args, { timeout: 5000 });
      return `--- kubectl ${args.slice(0, 4).join(" ")}\n${stdout}${stderr}`;
    };
    const names = (
      await this.tryKubectl(["get", "pods", "-A", "-o", unready], { timeout: 5000 })
    ).stdout.trim();
    const parts = await Promise.all([
      say(["get", "nodes,pods", "-A", "-o", "wide"]),
      ...names
        .split(" ")
        .filter((name) => name !== "")
        .slice(0, 5)
        .flatMap((name) => {
          const pod = ["-n", ...(name.split("/") as [string, string])];
          return [
            say(["describe", "pod", ...pod]),
            say(["logs", ...pod, "--all-containers", "--tail=20"]),
          ];
        }),
      say(["get", "events", "-A", "--sort-by=.lastTimestamp"]),
    ]);
    return [...parts, `--- ${join(this.dataDir, "log/kubun.log")}`, this.log()].join("\n");
  }

  env(): Record<string, string> {
    const home = join(this.dir, "home");
    mkdirSync(home, { recursive: true });
    return { KUBECONFIG: this.kubeconfig, HOME: home };
  }

  tryKubectl(args: string[], options: RunOptions & { kubectl?: string } = {}): Promise<Result> {
    return run([options.kubectl ?? kubectlOnPath(), ...args], {
      machine: this.#machine,
      ...options,
      env: { ...this.env(), ...options.env },
    });
  }

  /** kubectl that has to succeed; returns what it printed. */
  async kubectl(args: string[], options: RunOptions & { kubectl?: string } = {}): Promise<string> {
    const r = await this.tryKubectl(args, options);
    if (r.code !== 0) {
      const why = waits.has(args[0] ?? "") ? `\n${await this.diagnosis()}` : "";
      throw new Error(
        `kubectl ${args.join(" ")}: exit code ${r.code}\n${r.stdout}${r.stderr}${why}`,
      );
    }
    return r.stdout;
  }

  async json<T = Record<string, unknown>>(args: string[]): Promise<T> {
    return JSON.parse(await this.kubectl([...args, "-o", "json"])) as T;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    clusters.delete(this);
    const path = join(this.dataDir, "log/kubun.log");
    const lines = existsSync(path) ? readFileSync(path, "utf8").split("\n") : [];
    const loops = lines.filter((line) => line.includes(WAKE_LOOP));
    const r = await this.kubun(["down", "--purge", `--data-dir=${this.dataDir}`]);
    rmSync(this.dir, { recursive: true, force: true });
    await this.#store?.[Symbol.asyncDispose]();
    if (r.code !== 0) throw new Error(`down: exit code ${r.code}\n${r.stdout}${r.stderr}`);
    if (loops.length > 0) throw new Error(loops.join("\n"));
  }
}

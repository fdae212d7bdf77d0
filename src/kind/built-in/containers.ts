// Runs a component in the node's process for as long as its container runs.
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type * as core from "../../api/gen/core/v1.ts";
import { splitPair } from "../../api/options/option.ts";
import { GATEWAY_POD_NAMESPACE, gatewayPodName } from "../../api/rules/gateway-pod.ts";
import { type Cri, dial } from "../../kubelet/cri/client.ts";
import { backgroundComponent, type Component } from "../../platform/component.ts";
import { writeAtomic } from "../../platform/files.ts";
import { logger } from "../../platform/log.ts";
import { identifyProcess } from "../../platform/process.ts";
import { pollUntil } from "../../platform/time/wait.ts";
import { UNPROBED_READY_DELAY } from "../../pod/probe-results.ts";
import type { RuntimePod } from "../../pod/runtime-pod.ts";
import { PLACEHOLDER_PROGRAM, SYSTEM_IMAGE } from "../../runtime/sandbox/system-image.ts";
import { type AddonComponent, isSystemNamespace } from "../kubeadm/images.ts";
import {
  type BuiltInContainer,
  type ComponentFactory,
  type ContainerComponent,
  type ContainerRecord,
  endContainer,
  recordsDir,
  writeToLog,
} from "./container.ts";
import { withPlaceholders } from "./placeholder.ts";

const log = logger("kubun");

/** After this, the kubelet takes the container for ready in any case. */
const READY_POLL = { interval: 10, timeout: UNPROBED_READY_DELAY };

/** The names under which `kubun logs` finds the components. */
const loggerNames: Readonly<Record<string, string>> = {
  coredns: "kube-dns",
  kindnetd: "kindnet",
  "local-path-provisioner": "kubun-provisioner",
};

/** kubun's own files are among them, for the node's stand-in for etcdutl. */
function programDirs(programPaths: readonly string[]): string[] {
  const own = programPaths.filter((path) => !path.startsWith("/usr/"));
  return ["/usr", "/bin", "/lib", "/lib64", ...own].filter((path) => existsSync(path));
}

export interface BuiltInContainersOptions {
  runtimeEndpoint: string;
  /** The node's directory for sockets. */
  runDir: string;
  /** kubun's files on the node. */
  programPaths: readonly string[];
  factories: Readonly<Record<AddonComponent, ComponentFactory>>;
  /** Adds the image of the placeholders to the runtime. */
  provideImage(cri: Cri): Promise<unknown>;
}

interface Entry {
  podUid: string;
  isStopped?: true;
  component?: ContainerComponent;
  hasStarted?: true;
  /** Resolves if the component starts and becomes ready at once. */
  working: PromiseWithResolvers<void>;
}

const wordsOf = (pid: number, file: "cmdline" | "environ"): string[] =>
  readFileSync(`/proc/${pid}/${file}`, "utf8").split("\0").slice(0, -1);

export class BuiltInContainers implements Component {
  readonly name = "built-in containers";
  readonly #options: BuiltInContainersOptions;
  readonly #programDirs: readonly string[];
  /** By container ID. */
  readonly #entries = new Map<string, Entry>();
  #cri: Cri | undefined;
  /** A new component waits for this, because it may need the ports of the one that it replaces. */
  #stopping: Promise<unknown> = Promise.resolve();

  constructor(options: BuiltInContainersOptions) {
    this.#options = options;
    this.#programDirs = programDirs(options.programPaths);
  }

  /** The components that run, or whose start waits for an API server that fails, for `status`. */
  get components(): Component[] {
    return [...this.#entries.values()].flatMap(({ component, hasStarted }): Component[] => {
      if (!component?.name) return [];
      if (hasStarted) return [component];
      const problem = component.apiProblem?.();
      if (!problem) return [];
      return [
        {
          ...backgroundComponent(component.name, async () => {}),
          absence: "missing",
          notReady: () => problem,
        },
      ];
    });
  }

  /** Call it once the runtime serves, and before the kubelet starts. */
  async start(): Promise<void> {
    this.#cri = await dial(this.#options.runtimeEndpoint);
    await this.#options.provideImage(this.#cri);
  }

  notReady(): undefined {}

  adaptPod(pod: core.Pod): core.Pod {
    return withPlaceholders(pod, this.#programDirs);
  }

  /** Takes each state of a pod that the kubelet reads from the runtime. */
  observe({ uid, namespace, name, containers }: RuntimePod): void {
    // Its container has the same image, but stands for no component of this process.
    if (namespace === GATEWAY_POD_NAMESPACE && name.startsWith(gatewayPodName(""))) return;
    const running = containers.filter(
      ({ state, image }) => state === "running" && image === SYSTEM_IMAGE,
    );
    for (const [id, entry] of this.#entries)
      if (entry.podUid === uid && !running.some((container) => container.id === id))
        this.#end(id, entry, true);
    if (!this.#cri || !isSystemNamespace(namespace)) return;
    for (const { id } of running.filter(({ id }) => !this.#entries.has(id))) {
      const entry: Entry = { podUid: uid, working: Promise.withResolvers() };
      this.#entries.set(id, entry);
      this.#run(id, entry).catch((error: unknown) => {
        if (entry.isStopped) return;
        log.error("Failed to inspect a built-in container; will retry", error, { id });
        this.#entries.delete(id);
      });
    }
  }

  whenWorking(containerId: string): Promise<void> | undefined {
    return this.#entries.get(containerId)?.working.promise;
  }

  async stop(): Promise<void> {
    const cri = this.#cri;
    this.#cri = undefined;
    for (const [id, entry] of this.#entries) this.#end(id, entry, false);
    await Promise.all([this.#stopping, cri?.close()]);
  }

  #end(id: string, entry: Entry, hasContainerEnded: boolean): void {
    entry.isStopped = true;
    this.#entries.delete(id);
    const stop = async (): Promise<void> => {
      await entry.component?.stop();
      if (hasContainerEnded) await entry.component?.cleanUp?.();
    };
    const stopped = stop().catch((error: unknown) =>
      log.error("Failed to stop a component", error, { component: entry.component?.name }),
    );
    this.#stopping = Promise.all([this.#stopping, stopped]).then(() => {});
  }

  async #run(id: string, entry: Entry): Promise<void> {
    const container = await this.#inspect(id, entry.podUid);
    await this.#stopping;
    try {
      const component = await this.#create(container);
      if (entry.isStopped) return;
      entry.component = component;
      await component.start();
      entry.hasStarted = true;
      const isSettled = (): boolean => entry.isStopped || component.notReady() === undefined;
      if ((await pollUntil(isSettled, READY_POLL)) && !entry.isStopped) entry.working.resolve();
    } catch (error) {
      if (entry.isStopped) return;
      container.log.error("Failed to start", error);
      endContainer(container, error as Error);
    }
  }

  async #create(container: BuiltInContainer): Promise<ContainerComponent> {
    const { factories, runDir } = this.#options;
    if (Object.hasOwn(factories, container.component))
      return factories[container.component as AddonComponent](container);
    // The control plane follows its manifests, and needs a container only for its log.
    const { id, podUid, component, process } = container;
    const record: ContainerRecord = { id, podUid, component, process };
    mkdirSync(recordsDir(runDir), { recursive: true, mode: 0o700 });
    writeAtomic(join(recordsDir(runDir), encodeURIComponent(component)), JSON.stringify(record));
    return backgroundComponent("", async () => {});
  }

  async #inspect(id: string, podUid: string): Promise<BuiltInContainer> {
    const { info } = await this.#cri!.runtime.containerStatus({ containerId: id, verbose: true });
    const { pid = 0 } = JSON.parse(info.info ?? "{}") as { pid?: number };
    const process = identifyProcess(pid);
    // The runtime may report a container as running just before its program replaces runc.
    const hasExecuted = (): boolean => wordsOf(pid, "cmdline")[0] === PLACEHOLDER_PROGRAM;
    if (!process || !(await pollUntil(async () => hasExecuted(), { interval: 2, timeout: 60_000 })))
      throw new Error("its process does not run");
    const [, component = "", ...words] = wordsOf(pid, "cmdline");
    const record: ContainerRecord = { id, podUid, component, process };
    const variables = wordsOf(pid, "environ").map(splitPair);
    return {
      ...record,
      words,
      env: Object.fromEntries(variables.map(([name, value = ""]) => [name, value])),
      log: logger(loggerNames[component] ?? component, (line) => writeToLog(record, line)),
    };
  }
}

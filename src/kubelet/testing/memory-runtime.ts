// A CRI runtime whose containers are only records. With it, a quick test runs a whole kubelet, and
// decides when a container exits and which calls fail. The suite in suite/ uses real runtimes.
import { spyOn } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { create } from "@bufbuild/protobuf";
import * as cgroup from "../../platform/linux/cgroup.ts";
import type { Clock } from "../../platform/time/clock.ts";
import { OWNER_ANNOTATION } from "../../pod/labels.ts";
import * as cri from "../../rpc/gen/cri/runtime_pb.ts";
import { Code, RpcError } from "../../rpc/model/types.ts";
import { createRpcServer, service } from "../../rpc/server.ts";
import { RunningClock } from "../../testing/running-clock.ts";
import type { KubeletOptions } from "../options.ts";
import { IMAGE, TestNode } from "./node.ts";

interface Labeled {
  labels: Record<string, string>;
}
interface Container extends Labeled {
  podSandboxId: string;
  status: cri.ContainerStatus;
}

const { CONTAINER_RUNNING, CONTAINER_EXITED } = cri.ContainerState;

/** "POD" for a sandbox, and "POD/CONTAINER" for a container. */
const nameOf = ({ labels }: Labeled): string =>
  [labels["io.kubernetes.pod.name"], labels["io.kubernetes.container.name"]]
    .filter(Boolean)
    .join("/");

const selected = <T extends Labeled>(
  all: Map<string, T>,
  selector: Record<string, string> = {},
): T[] =>
  [...all.values()].filter(({ labels }) =>
    Object.entries(selector).every(([key, value]) => labels[key] === value),
  );

function find<T>(all: Map<string, T>, id: string): T {
  const found = all.get(id);
  if (!found) throw new RpcError(Code.NotFound, `${id} not found`);
  return found;
}

class MemoryRuntime {
  /** The calls that changed something, such as "run web", "start web/c" or "stop web/c 30". */
  readonly calls: string[] = [];
  /** What probes and hooks have run. */
  readonly commands: string[] = [];
  /** Calls that fail: those above, "list", "status POD/CONTAINER", "pull IMAGE", commands and conditions. */
  readonly failing = new Set<string>();
  /** The containers, such as "web/c", that exit with 1 200 ms after each start. */
  readonly exitsAtOnce = new Set<string>();
  cgroupDriver = cri.CgroupDriver.SYSTEMD;
  readonly #held = new Map<string, Promise<void>>();
  readonly #sandboxes = new Map<string, cri.PodSandboxStatus>();
  readonly #containers = new Map<string, Container>();
  readonly #images = new Set([IMAGE]);
  readonly #clock: Clock;
  #nextId = 1;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The names of all sandboxes and containers, in any state. */
  get names(): string[] {
    return [...this.#sandboxes.values(), ...this.#containers.values()].map(nameOf);
  }

  exit(name: string, exitCode: number): void {
    for (const container of this.#containers.values())
      if (nameOf(container) === name) this.#exit(container, exitCode);
  }

  /** When a container was last started, in milliseconds. */
  startedAt(name: string): number {
    const { status } = [...this.#containers.values()].findLast((c) => nameOf(c) === name)!;
    return Number(status.startedAt / 1_000_000n);
  }

  /** Keeps a command, "stop POD/CONTAINER" or "pull IMAGE" from ending, until the result is called. */
  hold(call: string): () => void {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#held.set(call, promise);
    return resolve;
  }

  breakSandbox(name: string): void {
    for (const sandbox of this.#sandboxes.values())
      if (nameOf(sandbox) === name) sandbox.state = cri.PodSandboxState.SANDBOX_NOTREADY;
  }

  /** Changes the mark of the kubelet that created a sandbox. Upstream's kubelet sets none. */
  setOwner(name: string, rootDir: string | undefined): void {
    for (const sandbox of this.#sandboxes.values()) {
      if (nameOf(sandbox) !== name) continue;
      if (rootDir === undefined) delete sandbox.annotations[OWNER_ANNOTATION];
      else sandbox.annotations[OWNER_ANNOTATION] = rootDir;
    }
  }

  /** As in a restored cluster, or after a power cut that came before the disk had the records. */
  loseRecords(): void {
    this.#sandboxes.clear();
    this.#containers.clear();
  }

  #now(): bigint {
    return BigInt(Math.floor(this.#clock.now())) * 1_000_000n;
  }

  #exit({ status }: Container, exitCode: number): void {
    if (status.state === CONTAINER_EXITED) return;
    Object.assign(status, { state: CONTAINER_EXITED, exitCode, finishedAt: this.#now() });
  }

  #mayFail(call: string): void {
    if (this.failing.has(call)) throw new RpcError(Code.Unknown, `cannot ${call}`);
  }

  #record(call: string): void {
    this.#mayFail(call);
    this.calls.push(call);
  }

  readonly runtimeService = service(cri.RuntimeService, {
    version: () => ({ runtimeName: "memory", runtimeVersion: "1" }),
    status: () => ({
      status: {
        conditions: ["RuntimeReady", "NetworkReady"].map((type) => ({
          type,
          status: !this.failing.has(type),
        })),
      },
    }),
    runtimeConfig: () => ({ linux: { cgroupDriver: this.cgroupDriver } }),
    runPodSandbox: ({ config }) => {
      this.#record(`run ${nameOf(config!)}`);
      const id = String(this.#nextId++);
      const { metadata, labels, annotations, linux } = config!;
      const options = linux?.securityContext?.namespaceOptions;
      const network = { ip: options?.network === cri.NamespaceMode.NODE ? "" : `127.0.1.${id}` };
      this.#sandboxes.set(
        id,
        create(cri.PodSandboxStatusSchema, {
          id,
          metadata,
          labels,
          annotations,
          network,
          createdAt: this.#now(),
          linux: { namespaces: { options } },
        }),
      );
      return { podSandboxId: id };
    },
    stopPodSandbox: ({ podSandboxId }) => {
      find(this.#sandboxes, podSandboxId).state = cri.PodSandboxState.SANDBOX_NOTREADY;
      return {};
    },
    removePodSandbox: ({ podSandboxId }) => {
      this.#sandboxes.delete(podSandboxId);
      for (const [id, container] of this.#containers)
        if (container.podSandboxId === podSandboxId) this.#containers.delete(id);
      return {};
    },
    podSandboxStatus: ({ podSandboxId }) => ({ status: find(this.#sandboxes, podSandboxId) }),
    listPodSandbox: ({ filter }) => {
      this.#mayFail("list");
      return {
        items: selected(this.#sandboxes, filter?.labelSelector).map(
          ({ $typeName: _, ...sandbox }) => sandbox,
        ),
      };
    },
    createContainer: ({ podSandboxId, config, sandboxConfig }) => {
      this.#mayFail(`create ${nameOf(config!)}`);
      const id = String(this.#nextId++);
      const { metadata, labels, annotations, image, mounts } = config!;
      const logPath = join(sandboxConfig!.logDirectory, config!.logPath);
      mkdirSync(dirname(logPath), { recursive: true });
      writeFileSync(logPath, `2026-01-01T00:00:00Z stdout F attempt ${metadata!.attempt}\n`);
      const status = create(cri.ContainerStatusSchema, {
        id,
        metadata,
        labels,
        annotations,
        image,
        mounts,
        logPath,
        createdAt: this.#now(),
      });
      this.#containers.set(id, { podSandboxId, labels, status });
      return { containerId: id };
    },
    startContainer: ({ containerId }) => {
      const container = find(this.#containers, containerId);
      const call = `start ${nameOf(container)}`;
      if (this.failing.has(call)) this.#exit(container, 128);
      this.#record(call);
      Object.assign(container.status, { state: CONTAINER_RUNNING, startedAt: this.#now() });
      if (this.exitsAtOnce.has(nameOf(container)))
        this.#clock.after(200, () => this.#exit(container, 1));
      return {};
    },
    stopContainer: async ({ containerId, timeout }) => {
      const container = find(this.#containers, containerId);
      this.#record(`stop ${nameOf(container)} ${timeout}`);
      await this.#held.get(`stop ${nameOf(container)}`);
      this.#exit(container, 143);
      return {};
    },
    removeContainer: ({ containerId }) => {
      this.#containers.delete(containerId);
      return {};
    },
    updateContainerResources: ({ containerId }) => {
      this.#record(`resize ${nameOf(find(this.#containers, containerId))}`);
      return {};
    },
    containerStatus: ({ containerId }) => {
      const container = find(this.#containers, containerId);
      this.#mayFail(`status ${nameOf(container)}`);
      return { status: container.status };
    },
    listContainers: ({ filter }) => ({
      containers: selected(this.#containers, filter?.labelSelector).map(
        ({ podSandboxId, status: { $typeName: _, ...status } }) => ({ ...status, podSandboxId }),
      ),
    }),
    reopenContainerLog: ({ containerId }) => {
      this.#record(`reopen ${nameOf(find(this.#containers, containerId))}`);
      return {};
    },
    containerStats: () => ({}),
    listContainerStats: () => ({}),
    execSync: async ({ cmd }) => {
      const command = cmd.join(" ");
      this.commands.push(command);
      await this.#held.get(command);
      const fails = cmd[0] === "false" || this.failing.has(command);
      return { exitCode: fails ? 1 : 0, stdout: Buffer.from(cmd.join()) };
    },
  });

  readonly imageService = service(cri.ImageService, {
    imageStatus: ({ image }) =>
      this.#images.has(image!.image) ? { image: { id: image!.image, size: 1n } } : {},
    pullImage: async ({ image }) => {
      this.#record(`pull ${image!.image}`);
      await this.#held.get(`pull ${image!.image}`);
      if (image!.image.includes("/denied")) throw new Error("pull access denied");
      this.#images.add(image!.image);
      return { imageRef: image!.image };
    },
    listImages: () => ({
      images: [...this.#images].map((id, i) => ({ id, repoTags: [id], size: BigInt(i + 1) })),
    }),
    imageFsInfo: () => ({}),
  });
}

export interface MemoryNode extends AsyncDisposable {
  node: TestNode;
  runtime: MemoryRuntime;
  socket: string;
  clock: RunningClock;
}

/** Starts a kubelet that creates no cgroups, also as root. */
export async function startMemoryNode(options: Partial<KubeletOptions> = {}): Promise<MemoryNode> {
  await using stack = new AsyncDisposableStack();
  stack.use(spyOn(cgroup, "cgroupsError").mockReturnValue("the runtime has no processes"));
  const dir = stack.adopt(mkdtempSync(join(tmpdir(), "kubun-cri-")), (path) =>
    rmSync(path, { recursive: true, force: true }),
  );
  const clock = stack.use(new RunningClock());
  const runtime = new MemoryRuntime(clock);
  const socket = join(dir, "cri.sock");
  const server = createRpcServer({ services: [runtime.runtimeService, runtime.imageService] });
  stack.adopt(await server.listen({ unix: socket }), (listener) => listener.close());
  const node = await TestNode.start(
    { dir, socket, cgroupRoot: "/kubun-unused" },
    { clock, kubernetesVersion: "1.37", allowUnenforcedLimits: true, ...options },
  );
  stack.defer(() => node.kubelet.stop());
  const owned = stack.move();
  return { node, runtime, socket, clock, [Symbol.asyncDispose]: () => owned.disposeAsync() };
}

// A CRI server that runs nothing and records what a kubelet asks of it. The pod's annotation
// EXIT_CODES says how its containers exit, and an image's name says what the image is like.
import { join } from "node:path";
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import * as pb from "../../../src/rpc/gen/cri/runtime_pb.ts";
import { Code, RpcError } from "../../../src/rpc/model/types.ts";
import { createRpcServer, service } from "../../../src/rpc/server.ts";
import { Calls } from "./calls.ts";

/**
 * JSON: by container name, the exit codes of its first runs. Later runs last until they are
 * stopped.
 */
export const EXIT_CODES = "example.com/exit-codes";
/** Images whose name contains this can't be pulled. */
export const MISSING_IMAGE = "missing";
/** A probe or hook with this command fails. */
export const FAILING_COMMAND = "false";
export const RUNTIME_HANDLER = "sandboxed";

export interface Sandbox {
  readonly id: string;
  readonly config: pb.PodSandboxConfig;
  readonly runtimeHandler: string;
  readonly createdAt: bigint;
  state: pb.PodSandboxState;
  /** By the kubelet, which releases its IP. */
  isStopped?: boolean;
  isRemoved: boolean;
}

export interface Container {
  readonly sandbox: Sandbox;
  readonly config: pb.ContainerConfig;
  readonly status: pb.ContainerStatus;
  /** Seconds that the kubelet gave it when it first stopped it. */
  stopTimeout?: number;
  isRemoved: boolean;
}

const { CONTAINER_RUNNING, CONTAINER_EXITED } = pb.ContainerState;
const now = () => BigInt(Math.round((performance.timeOrigin + performance.now()) * 1e6));
const notFound = (what: string) => new RpcError(Code.NotFound, `${what} not found`);
const has = (labels: Record<string, string>, wanted: Record<string, string> = {}) =>
  Object.entries(wanted).every(([k, v]) => labels[k] === v);

/** "app-uid-1000" runs as that UID, and "app-user-www" as that name. */
function imageOf(reference: string) {
  const name =
    /(?:^|\/)([^/:@]+)(?:[:@][^/]*)?$/.exec(reference.replace(/^id:/, ""))?.[1] ?? reference;
  const [, kind, user = ""] = /-(uid|user)-(\w+)$/.exec(name) ?? [];
  const id = `id:${name}`;
  return {
    id,
    repoTags: [`example.com/${name}:1`],
    size: 1n,
    ...(kind === "uid" ? { uid: { value: BigInt(user) } } : { username: user }),
  };
}

export class RecordingRuntime {
  readonly calls = new Calls();
  readonly #sandboxes = new Map<string, Sandbox>();
  readonly #containers = new Map<string, Container>();
  #count = 0;
  /**
   * Whether stopped sandboxes and their containers stay until `forget`, although the kubelet
   * removes them.
   */
  keepsSandboxes = false;
  version = "1.0.0";
  /** The conditions that it reports, all true. */
  conditions = ["RuntimeReady", "NetworkReady"];
  onStart: ((container: Container) => void) | undefined;
  /** Answers ListContainerStats. */
  stats: (running: Container[]) => MessageInitShape<typeof pb.ContainerStatsSchema>[] = () => [];
  /** The number of changes, by pod UID. */
  readonly #changes = new Map<string, number>();
  #listed = Promise.withResolvers<void>();

  /** @param directory stands for the file system of images */
  async listen(socket: string, directory: string): Promise<AsyncDisposable> {
    const listener = await createRpcServer({
      services: [this.#runtimeService(), imageService(directory)],
    }).listen({ unix: socket });
    return { [Symbol.asyncDispose]: () => listener.close() };
  }

  /** Resolves when the kubelet next polls for all containers. */
  listed(): Promise<void> {
    return this.#listed.promise;
  }

  get sandboxCount(): number {
    return this.#sandboxes.size;
  }

  changesOf(podUid: string): number {
    return this.#changes.get(podUid) ?? 0;
  }

  /** In the order of their creation, removed ones too. */
  sandboxesOf(podUid: string): Sandbox[] {
    return [...this.#sandboxes.values()].filter(({ config }) => config.metadata?.uid === podUid);
  }

  containersOf(podUid: string): Container[] {
    return [...this.#containers.values()].filter(
      ({ sandbox }) => sandbox.config.metadata?.uid === podUid,
    );
  }

  /** Lets the running container of that name exit. */
  exit(podUid: string, name: string, code: number): void {
    for (const container of this.containersOf(podUid))
      if (container.config.metadata?.name === name) this.#exit(container, code);
  }

  /** Leaves a pod as a reboot does. */
  cutPower(podUid: string): void {
    for (const sandbox of this.sandboxesOf(podUid)) {
      this.#stopSandbox(sandbox);
      if (!sandbox.isStopped)
        this.calls.owed.set(sandbox.id, {
          pod: sandbox.config.metadata!.name,
          method: "StopPodSandbox",
        });
    }
  }

  #record(method: string, { sandbox, config }: Pick<Container, "sandbox" | "config">): void {
    this.calls.record(sandbox.config.metadata!.name, { method, container: config.metadata!.name });
  }

  /** Drops the records of a pod that is gone, which would make every list longer. */
  forget(podUid: string): void {
    for (const { status } of this.containersOf(podUid)) this.#containers.delete(status.id);
    for (const { id } of this.sandboxesOf(podUid)) this.#sandboxes.delete(id);
  }

  #changed({ config }: Sandbox): void {
    const { uid } = config.metadata!;
    this.#changes.set(uid, this.changesOf(uid) + 1);
  }

  #exit({ sandbox, status }: Container, exitCode: number): void {
    if (status.state !== CONTAINER_RUNNING) return;
    Object.assign(status, {
      state: CONTAINER_EXITED,
      exitCode,
      finishedAt: now(),
      reason: exitCode === 0 ? "Completed" : "Error",
    });
    this.#changed(sandbox);
  }

  #stopSandbox(sandbox: Sandbox): void {
    for (const container of this.#containers.values())
      if (container.sandbox === sandbox) this.#exit(container, 137);
    sandbox.state = pb.PodSandboxState.SANDBOX_NOTREADY;
    this.#changed(sandbox);
  }

  #newId(): string {
    return "c".repeat(32) + (++this.#count).toString(16).padStart(32, "0");
  }

  #find<T extends { isRemoved: boolean }>(records: ReadonlyMap<string, T>, id: string): T {
    const found = records.get(id);
    if (!found || found.isRemoved) throw notFound(id);
    return found;
  }

  #start(container: Container): void {
    const { sandbox, config, status } = container;
    const { name } = config.metadata!;
    Object.assign(status, { state: CONTAINER_RUNNING, startedAt: now() });
    this.onStart?.(container);
    this.#changed(sandbox);
    try {
      this.#record("StartContainer", container);
    } catch (error) {
      // As containerd leaves it.
      this.#exit(container, 128);
      throw error;
    }
    const run =
      this.containersOf(sandbox.config.metadata!.uid).filter(
        (c) => c.config.metadata?.name === name,
      ).length - 1;
    const code = (
      JSON.parse(sandbox.config.annotations[EXIT_CODES] ?? "{}") as Record<string, number[]>
    )[name]?.[run];
    if (code !== undefined) this.#exit(container, code);
  }

  #runtimeService() {
    const features = { recursiveReadOnlyMounts: true, userNamespaces: true };
    const describe = ({
      id,
      config: { metadata, labels, annotations },
      state,
      createdAt,
      runtimeHandler,
    }: Sandbox) => ({
      id,
      metadata,
      labels,
      annotations,
      state,
      createdAt,
      runtimeHandler,
    });
    return service(pb.RuntimeService, {
      version: () => ({
        version: "0.1.0",
        runtimeName: "recording",
        runtimeVersion: this.version,
        runtimeApiVersion: "v1",
      }),
      status: () => ({
        status: {
          conditions: this.conditions.map((type) => ({ type, status: true })),
        },
        runtimeHandlers: ["", RUNTIME_HANDLER].map((name) => ({ name, features })),
        features: { supplementalGroupsPolicy: true },
      }),
      runtimeConfig: () => ({ linux: { cgroupDriver: pb.CgroupDriver.CGROUPFS } }),
      updateRuntimeConfig: () => ({}),
      runPodSandbox: ({ config, runtimeHandler }) => {
        const { name } = config!.metadata!;
        this.calls.record(name, {
          method: "RunPodSandbox",
          request: { omittedCalls: this.calls.owedFor(name) },
        });
        const id = this.#newId();
        const state = pb.PodSandboxState.SANDBOX_READY;
        this.#sandboxes.set(id, {
          id,
          config: config!,
          runtimeHandler,
          createdAt: now(),
          state,
          isRemoved: false,
        });
        this.#changed(this.#sandboxes.get(id)!);
        return { podSandboxId: id };
      },
      stopPodSandbox: ({ podSandboxId }) => {
        const sandbox = this.#sandboxes.get(podSandboxId);
        if (!sandbox || sandbox.isStopped) return {};
        if (!this.calls.owed.delete(podSandboxId))
          this.calls.record(sandbox.config.metadata!.name, { method: "StopPodSandbox" });
        sandbox.isStopped = true;
        this.#stopSandbox(sandbox);
        return {};
      },
      removePodSandbox: ({ podSandboxId }) => {
        const sandbox = this.#sandboxes.get(podSandboxId);
        if (sandbox && !this.keepsSandboxes) sandbox.isRemoved = true;
        return {};
      },
      podSandboxStatus: ({ podSandboxId }) => {
        const sandbox = this.#find(this.#sandboxes, podSandboxId);
        const options = sandbox.config.linux?.securityContext?.namespaceOptions;
        const hasAddress =
          sandbox.state === pb.PodSandboxState.SANDBOX_READY &&
          options?.network !== pb.NamespaceMode.NODE;
        return {
          status: {
            ...describe(sandbox),
            network: { ip: hasAddress ? "10.244.0.5" : "" },
            linux: { namespaces: { options } },
          },
        };
      },
      listPodSandbox: ({ filter }) => ({
        items: [...this.#sandboxes.values()]
          .filter(
            (s) =>
              !s.isRemoved &&
              (filter?.id || s.id) === s.id &&
              (filter?.state?.state ?? s.state) === s.state,
          )
          .filter((s) => has(s.config.labels, filter?.labelSelector))
          .map(describe),
      }),
      updatePodSandboxResources: () => ({}),
      createContainer: ({ podSandboxId, config }) => {
        const id = this.#newId();
        const sandbox = this.#find(this.#sandboxes, podSandboxId);
        this.#record("CreateContainer", { sandbox, config: config! });
        const { metadata, labels, annotations, mounts, image, linux } = config!;
        const { id: imageId, repoTags } = imageOf(image!.image);
        const status = create(pb.ContainerStatusSchema, {
          id,
          metadata,
          labels,
          annotations,
          mounts,
          imageId,
          imageRef: imageId,
          createdAt: now(),
          image: { image: repoTags[0], userSpecifiedImage: image!.userSpecifiedImage },
          // Upstream's kubelet deletes all files that start with this.
          logPath: join(sandbox.config.logDirectory, config!.logPath),
          resources: { linux: linux?.resources },
          user: {
            linux: {
              uid: linux?.securityContext?.runAsUser?.value,
              supplementalGroups: linux?.securityContext?.supplementalGroups,
            },
          },
        });
        this.#containers.set(id, { sandbox, config: config!, status, isRemoved: false });
        this.#changed(sandbox);
        return { containerId: id };
      },
      startContainer: ({ containerId }) => {
        this.#start(this.#find(this.#containers, containerId));
        return {};
      },
      stopContainer: ({ containerId, timeout }) => {
        const container = this.#find(this.#containers, containerId);
        if (container.status.state !== CONTAINER_RUNNING) return {};
        this.#record("StopContainer", container);
        container.stopTimeout = Number(timeout);
        this.#exit(container, 143);
        return {};
      },
      removeContainer: ({ containerId }) => {
        const container = this.#containers.get(containerId);
        if (
          container &&
          !(this.keepsSandboxes && container.sandbox.state === pb.PodSandboxState.SANDBOX_NOTREADY)
        )
          container.isRemoved = true;
        return {};
      },
      listContainers: ({ filter }) => {
        // Upstream's housekeeping asks for running containers only, and its sync of a pod for those
        // of that pod.
        if (
          !filter?.state &&
          !filter?.podSandboxId &&
          Object.keys(filter?.labelSelector ?? {}).length === 0
        ) {
          this.#listed.resolve();
          this.#listed = Promise.withResolvers();
        }
        return {
          containers: [...this.#containers.values()]
            .filter(
              ({ isRemoved, status, sandbox }) =>
                !isRemoved &&
                (filter?.id || status.id) === status.id &&
                (filter?.podSandboxId || sandbox.id) === sandbox.id,
            )
            .filter(
              ({ status }) =>
                (filter?.state?.state ?? status.state) === status.state &&
                has(status.labels, filter?.labelSelector),
            )
            .map(
              ({
                sandbox,
                status: {
                  id,
                  metadata,
                  image,
                  imageRef,
                  imageId,
                  state,
                  createdAt,
                  labels,
                  annotations,
                },
              }) => ({
                id,
                metadata,
                image,
                imageRef,
                imageId,
                state,
                createdAt,
                labels,
                annotations,
                podSandboxId: sandbox.id,
              }),
            ),
        };
      },
      containerStatus: ({ containerId }) => ({
        status: this.#find(this.#containers, containerId).status,
      }),
      updateContainerResources: ({ containerId, linux }) => {
        const { sandbox, status } = this.#find(this.#containers, containerId);
        status.resources = create(pb.ContainerResourcesSchema, { linux });
        this.#changed(sandbox);
        return {};
      },
      execSync: ({ cmd }) => ({ exitCode: cmd[0] === FAILING_COMMAND ? 1 : 0 }),
      reopenContainerLog: () => ({}),
      containerStats: () => ({}),
      listContainerStats: () => ({
        stats: this.stats(
          [...this.#containers.values()].filter(({ status }) => status.state === CONTAINER_RUNNING),
        ),
      }),
      listPodSandboxStats: () => ({}),
    });
  }
}

function imageService(directory: string) {
  return service(pb.ImageService, {
    listImages: () => ({}),
    imageStatus: ({ image }) =>
      image!.image.includes(MISSING_IMAGE) ? {} : { image: imageOf(image!.image) },
    pullImage({ image }) {
      if (image!.image.includes(MISSING_IMAGE)) throw notFound("image");
      return { imageRef: imageOf(image!.image).id };
    },
    imageFsInfo() {
      const usage = {
        timestamp: now(),
        fsId: { mountpoint: directory },
        usedBytes: { value: 1n },
        inodesUsed: { value: 1n },
      };
      return { imageFilesystems: [usage], containerFilesystems: [usage] };
    },
  });
}

// A CSI driver for tests, whose volumes are bind-mounted directories. It records its calls, is
// idempotent, and rejects calls in the wrong order.
import { existsSync, mkdirSync, rmdirSync, rmSync, statfsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { bindMount, detachMount } from "../platform/linux/mount.ts";
import {
  Controller,
  ControllerServiceCapability_RPC_Type as ControllerCapability,
  Identity,
  Node,
  NodeServiceCapability_RPC_Type as NodeCapability,
  PluginCapability_Service_Type as ServiceType,
} from "../rpc/gen/csi/v1_pb.ts";
import { Registration } from "../rpc/gen/kubelet/registration_pb.ts";
import { Code, RpcError } from "../rpc/model/types.ts";
import { createRpcServer, type RpcListener, service } from "../rpc/server.ts";

interface Volume {
  id: string;
  size: bigint;
  /** The nodes to which the volume is attached. */
  nodes: Set<string>;
  staged: Set<string>;
  published: Set<string>;
}

const notFound = (id: string) => new RpcError(Code.NotFound, `no volume ${id}`);

export class TestCsiDriver implements AsyncDisposable {
  readonly name: string;
  readonly socket: string;
  /** The calls so far, such as "NodeStageVolume v1". */
  readonly calls: string[] = [];
  /** The arguments of the last NodePublishVolume, by volume ID. */
  readonly lastPublish = new Map<
    string,
    {
      context: Record<string, string>;
      secrets: Record<string, string>;
      publishContext: Record<string, string>;
    }
  >();
  maxVolumes = 5n;
  /**
   * If set, CreateVolume and NodePublishVolume require this value under the key "password" in their
   * secrets.
   */
  password: string | undefined;
  /** The error for the next call, by method. */
  readonly failures = new Map<string, string | RpcError>();
  readonly volumes = new Map<string, Volume>();
  readonly #dir: string;
  readonly #node: string;
  readonly #listeners: RpcListener[] = [];

  private constructor(dir: string, name: string, node: string) {
    this.#dir = dir;
    this.name = name;
    this.#node = node;
    this.socket = join(dir, "csi.sock");
  }

  static async start(dir: string, name = "disk.test", node = "node-id"): Promise<TestCsiDriver> {
    mkdirSync(join(dir, "volumes"), { recursive: true });
    const driver = new TestCsiDriver(dir, name, node);
    const server = createRpcServer({ services: driver.#services() });
    driver.#listeners.push(await server.listen({ unix: driver.socket }));
    return driver;
  }

  /** Registers with a kubelet. Resolves with the kubelet's error, or "". */
  async register(registry: string, endpoint = this.socket): Promise<string> {
    const { promise, resolve } = Promise.withResolvers<string>();
    const registration = service(Registration, {
      getInfo: () => ({
        type: "CSIPlugin",
        name: this.name,
        endpoint,
        supportedVersions: ["1.0.0"],
      }),
      notifyRegistrationStatus: ({ pluginRegistered, error }) => {
        resolve(pluginRegistered ? "" : error);
        return {};
      },
    });
    const socket = join(registry, `${this.name}-reg.sock`);
    this.#listeners.push(
      await createRpcServer({ services: [registration] }).listen({ unix: socket }),
    );
    return promise;
  }

  directory(id: string): string {
    return join(this.#dir, "volumes", id);
  }

  addVolume(id: string, size = 0n): Volume {
    const volume = {
      id,
      size,
      nodes: new Set<string>(),
      staged: new Set<string>(),
      published: new Set<string>(),
    };
    this.volumes.set(id, volume);
    mkdirSync(this.directory(id), { recursive: true });
    return volume;
  }

  #find(id: string): Volume {
    const volume = this.volumes.get(id);
    if (!volume) throw notFound(id);
    return volume;
  }

  #record(call: string, id: string): void {
    this.calls.push(`${call} ${id}`);
    const failure = this.failures.get(call);
    this.failures.delete(call);
    if (failure !== undefined)
      throw typeof failure === "string" ? new RpcError(Code.Internal, failure) : failure;
  }

  #authenticate({ password }: Record<string, string>): void {
    if (this.password && password !== this.password)
      throw new RpcError(Code.Unauthenticated, "wrong password");
  }

  #bind(source: string, target: string, readonly = false): void {
    mkdirSync(target, { recursive: true });
    bindMount(source, target, { readonly });
  }

  #remove(volume: Volume): void {
    this.volumes.delete(volume.id);
    rmSync(this.directory(volume.id), { recursive: true });
  }

  #services() {
    const rpc = <T extends number>(type: T) => ({
      type: { case: "rpc" as const, value: { type } },
    });
    const identity = service(Identity, {
      getPluginInfo: () => ({ name: this.name, vendorVersion: "1" }),
      getPluginCapabilities: () => ({
        capabilities: [
          { type: { case: "service" as const, value: { type: ServiceType.CONTROLLER_SERVICE } } },
        ],
      }),
      probe: () => ({}),
    });
    const controller = service(Controller, {
      controllerGetCapabilities: () => ({
        capabilities: [
          ControllerCapability.CREATE_DELETE_VOLUME,
          ControllerCapability.PUBLISH_UNPUBLISH_VOLUME,
          ControllerCapability.EXPAND_VOLUME,
        ].map(rpc),
      }),
      createVolume: ({ name, capacityRange, parameters, secrets }) => {
        this.#authenticate(secrets);
        this.#record("CreateVolume", name);
        const size = capacityRange?.requiredBytes ?? 0n;
        if (!this.volumes.has(name)) this.addVolume(name, size);
        return { volume: { volumeId: name, capacityBytes: size, volumeContext: parameters } };
      },
      deleteVolume: ({ volumeId }) => {
        this.#record("DeleteVolume", volumeId);
        const volume = this.volumes.get(volumeId);
        if (volume && volume.nodes.size > 0)
          throw new RpcError(Code.FailedPrecondition, `${volumeId} is attached`);
        if (volume) this.#remove(volume);
        return {};
      },
      controllerPublishVolume: ({ volumeId, nodeId }) => {
        this.#record("ControllerPublishVolume", volumeId);
        if (nodeId !== this.#node) throw new RpcError(Code.NotFound, `no node ${nodeId}`);
        this.#find(volumeId).nodes.add(nodeId);
        return { publishContext: { device: `/dev/${volumeId}` } };
      },
      controllerUnpublishVolume: ({ volumeId, nodeId }) => {
        this.#record("ControllerUnpublishVolume", volumeId);
        const volume = this.volumes.get(volumeId);
        if (volume && volume.staged.size > 0)
          throw new RpcError(Code.FailedPrecondition, `${volumeId} is in use`);
        volume?.nodes.delete(nodeId);
        return {};
      },
      controllerExpandVolume: ({ volumeId, capacityRange }) => {
        this.#record("ControllerExpandVolume", volumeId);
        this.#find(volumeId).size = capacityRange!.requiredBytes;
        return { capacityBytes: capacityRange!.requiredBytes, nodeExpansionRequired: true };
      },
    });
    const node = service(Node, {
      nodeGetInfo: () => ({
        nodeId: this.#node,
        maxVolumesPerNode: this.maxVolumes,
        accessibleTopology: { segments: { [`topology.${this.name}/node`]: "a" } },
      }),
      nodeGetCapabilities: () => ({
        capabilities: [
          NodeCapability.STAGE_UNSTAGE_VOLUME,
          NodeCapability.EXPAND_VOLUME,
          NodeCapability.GET_VOLUME_STATS,
        ].map(rpc),
      }),
      nodeStageVolume: ({ volumeId, stagingTargetPath }) => {
        this.#record("NodeStageVolume", volumeId);
        const volume = this.#find(volumeId);
        if (!volume.staged.has(stagingTargetPath))
          this.#bind(this.directory(volumeId), stagingTargetPath);
        volume.staged.add(stagingTargetPath);
        return {};
      },
      nodeUnstageVolume: ({ volumeId, stagingTargetPath }) => {
        this.#record("NodeUnstageVolume", volumeId);
        const volume = this.#find(volumeId);
        if (volume.published.size > 0)
          throw new RpcError(Code.FailedPrecondition, `${volumeId} is published`);
        detachMount(stagingTargetPath);
        volume.staged.delete(stagingTargetPath);
        return {};
      },
      nodePublishVolume: ({
        volumeId,
        stagingTargetPath,
        targetPath,
        readonly,
        volumeContext: context,
        secrets,
        publishContext,
      }) => {
        this.#authenticate(secrets);
        this.#record("NodePublishVolume", volumeId);
        const isInline = context["csi.storage.k8s.io/ephemeral"] === "true";
        const volume =
          this.volumes.get(volumeId) ??
          (isInline ? this.addVolume(volumeId) : this.#find(volumeId));
        if (isInline)
          writeFileSync(
            join(this.directory(volumeId), "who"),
            context["csi.storage.k8s.io/pod.name"]!,
          );
        else if (!volume.staged.has(stagingTargetPath))
          throw new RpcError(Code.FailedPrecondition, `${volumeId} is not staged`);
        if (!volume.published.has(targetPath))
          this.#bind(isInline ? this.directory(volumeId) : stagingTargetPath, targetPath, readonly);
        volume.published.add(targetPath);
        this.lastPublish.set(volumeId, { context, secrets, publishContext });
        return {};
      },
      nodeUnpublishVolume: ({ volumeId, targetPath }) => {
        this.#record("NodeUnpublishVolume", volumeId);
        detachMount(targetPath);
        if (existsSync(targetPath)) rmdirSync(targetPath);
        const volume = this.volumes.get(volumeId);
        volume?.published.delete(targetPath);
        if (
          volume &&
          volume.staged.size === 0 &&
          volume.published.size === 0 &&
          volumeId.startsWith("csi-")
        )
          this.#remove(volume);
        return {};
      },
      nodeGetVolumeStats: ({ volumeId, volumePath }) => {
        const { size } = this.#find(volumeId);
        const inodes = BigInt(statfsSync(volumePath).files);
        return {
          usage: [
            { unit: 1, total: size, used: 1000n, available: size - 1000n },
            { unit: 2, total: inodes, used: 1n, available: inodes - 1n },
          ],
        };
      },
      nodeExpandVolume: ({ volumeId, capacityRange }) => {
        this.#record("NodeExpandVolume", volumeId);
        return { capacityBytes: capacityRange!.requiredBytes };
      },
    });
    return [identity, controller, node];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#listeners.map((l) => l.close()));
    for (const { staged, published } of this.volumes.values())
      for (const path of [...published, ...staged]) detachMount(path);
  }
}

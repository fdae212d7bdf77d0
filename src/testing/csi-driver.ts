// A storage driver for tests: its volumes are folders, which it mounts by binding
// them. It notes what it is asked, and keeps to the Container Storage Interface
// where that is strict: calls may come again, and in no other order.
import { existsSync, mkdirSync, rmdirSync, rmSync, statfsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { bindMount, detachMount } from "../platform/linux/mount.ts";
import {
  Controller,
  ControllerServiceCapability_RPC_Type as ControllerCan,
  Identity,
  Node,
  NodeServiceCapability_RPC_Type as NodeCan,
  PluginCapability_Service_Type as ServiceType,
} from "../rpc/gen/csi/v1_pb.ts";
import { Registration } from "../rpc/gen/kubelet/registration_pb.ts";
import { Code, RpcError } from "../rpc/model/types.ts";
import { createRpcServer, type RpcListener, service } from "../rpc/server.ts";

interface Volume {
  id: string;
  size: bigint;
  /** Nodes that it is attached to. */
  nodes: Set<string>;
  staged: Set<string>;
  published: Set<string>;
}

const notFound = (id: string) => new RpcError(Code.NotFound, `no volume ${id}`);

export class TestCsiDriver implements AsyncDisposable {
  readonly name: string;
  readonly socket: string;
  /** "NodeStageVolume v1", in their order. */
  readonly calls: string[] = [];
  /** The context and secrets of the last publishing, by the volume. */
  readonly told = new Map<
    string,
    { context: Record<string, string>; secrets: Record<string, string>; publishContext: Record<string, string> }
  >();
  mostVolumes = 5n;
  /** If set, creating and publishing a volume need it as the secret "password". */
  password: string | undefined;
  /** What its next calls of a method fail with. */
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

  /** Makes itself known to a kubelet; resolves with what that says. */
  async register(registry: string, endpoint = this.socket): Promise<string> {
    const { promise, resolve } = Promise.withResolvers<string>();
    const registration = service(Registration, {
      getInfo: () => ({ type: "CSIPlugin", name: this.name, endpoint, supportedVersions: ["1.0.0"] }),
      notifyRegistrationStatus: ({ pluginRegistered, error }) => {
        resolve(pluginRegistered ? "" : error);
        return {};
      },
    });
    const socket = join(registry, `${this.name}-reg.sock`);
    this.#listeners.push(await createRpcServer({ services: [registration] }).listen({ unix: socket }));
    return promise;
  }

  folder(id: string): string {
    return join(this.#dir, "volumes", id);
  }

  make(id: string, size = 0n): Volume {
    const volume = { id, size, nodes: new Set<string>(), staged: new Set<string>(), published: new Set<string>() };
    this.volumes.set(id, volume);
    mkdirSync(this.folder(id), { recursive: true });
    return volume;
  }

  #find(id: string): Volume {
    const volume = this.volumes.get(id);
    if (!volume) throw notFound(id);
    return volume;
  }

  #note(call: string, id: string): void {
    this.calls.push(`${call} ${id}`);
    const failure = this.failures.get(call);
    this.failures.delete(call);
    if (failure !== undefined) throw typeof failure === "string" ? new RpcError(Code.Internal, failure) : failure;
  }

  #authenticate({ password }: Record<string, string>): void {
    if (this.password && password !== this.password) throw new RpcError(Code.Unauthenticated, "wrong password");
  }

  #bind(source: string, target: string, readonly = false): void {
    mkdirSync(target, { recursive: true });
    bindMount(source, target, { readonly });
  }

  #remove(volume: Volume): void {
    this.volumes.delete(volume.id);
    rmSync(this.folder(volume.id), { recursive: true });
  }

  #services() {
    const rpc = <T extends number>(type: T) => ({ type: { case: "rpc" as const, value: { type } } });
    const identity = service(Identity, {
      getPluginInfo: () => ({ name: this.name, vendorVersion: "1" }),
      getPluginCapabilities: () => ({
        capabilities: [{ type: { case: "service" as const, value: { type: ServiceType.CONTROLLER_SERVICE } } }],
      }),
      probe: () => ({}),
    });
    const controller = service(Controller, {
      controllerGetCapabilities: () => ({
        capabilities: [ControllerCan.CREATE_DELETE_VOLUME, ControllerCan.PUBLISH_UNPUBLISH_VOLUME, ControllerCan.EXPAND_VOLUME].map(rpc),
      }),
      createVolume: ({ name, capacityRange, parameters, secrets }) => {
        this.#authenticate(secrets);
        this.#note("CreateVolume", name);
        const size = capacityRange?.requiredBytes ?? 0n;
        if (!this.volumes.has(name)) this.make(name, size);
        return { volume: { volumeId: name, capacityBytes: size, volumeContext: parameters } };
      },
      deleteVolume: ({ volumeId }) => {
        this.#note("DeleteVolume", volumeId);
        const volume = this.volumes.get(volumeId);
        if (volume && volume.nodes.size > 0) throw new RpcError(Code.FailedPrecondition, `${volumeId} is attached`);
        if (volume) this.#remove(volume);
        return {};
      },
      controllerPublishVolume: ({ volumeId, nodeId }) => {
        this.#note("ControllerPublishVolume", volumeId);
        if (nodeId !== this.#node) throw new RpcError(Code.NotFound, `no node ${nodeId}`);
        this.#find(volumeId).nodes.add(nodeId);
        return { publishContext: { device: `/dev/${volumeId}` } };
      },
      controllerUnpublishVolume: ({ volumeId, nodeId }) => {
        this.#note("ControllerUnpublishVolume", volumeId);
        const volume = this.volumes.get(volumeId);
        if (volume && volume.staged.size > 0) throw new RpcError(Code.FailedPrecondition, `${volumeId} is in use`);
        volume?.nodes.delete(nodeId);
        return {};
      },
      controllerExpandVolume: ({ volumeId, capacityRange }) => {
        this.#note("ControllerExpandVolume", volumeId);
        this.#find(volumeId).size = capacityRange!.requiredBytes;
        return { capacityBytes: capacityRange!.requiredBytes, nodeExpansionRequired: true };
      },
    });
    const node = service(Node, {
      nodeGetInfo: () => ({
        nodeId: this.#node,
        maxVolumesPerNode: this.mostVolumes,
        accessibleTopology: { segments: { [`topology.${this.name}/node`]: "a" } },
      }),
      nodeGetCapabilities: () => ({
        capabilities: [NodeCan.STAGE_UNSTAGE_VOLUME, NodeCan.EXPAND_VOLUME, NodeCan.GET_VOLUME_STATS].map(rpc),
      }),
      nodeStageVolume: ({ volumeId, stagingTargetPath }) => {
        this.#note("NodeStageVolume", volumeId);
        const volume = this.#find(volumeId);
        if (!volume.staged.has(stagingTargetPath)) this.#bind(this.folder(volumeId), stagingTargetPath);
        volume.staged.add(stagingTargetPath);
        return {};
      },
      nodeUnstageVolume: ({ volumeId, stagingTargetPath }) => {
        this.#note("NodeUnstageVolume", volumeId);
        const volume = this.#find(volumeId);
        if (volume.published.size > 0) throw new RpcError(Code.FailedPrecondition, `${volumeId} is published`);
        detachMount(stagingTargetPath);
        volume.staged.delete(stagingTargetPath);
        return {};
      },
      nodePublishVolume: ({ volumeId, stagingTargetPath, targetPath, readonly, volumeContext: context, secrets, publishContext }) => {
        this.#authenticate(secrets);
        this.#note("NodePublishVolume", volumeId);
        const isInline = context["csi.storage.k8s.io/ephemeral"] === "true";
        const volume = this.volumes.get(volumeId) ?? (isInline ? this.make(volumeId) : this.#find(volumeId));
        if (isInline) writeFileSync(join(this.folder(volumeId), "who"), context["csi.storage.k8s.io/pod.name"]!);
        else if (!volume.staged.has(stagingTargetPath)) throw new RpcError(Code.FailedPrecondition, `${volumeId} is not staged`);
        if (!volume.published.has(targetPath)) this.#bind(isInline ? this.folder(volumeId) : stagingTargetPath, targetPath, readonly);
        volume.published.add(targetPath);
        this.told.set(volumeId, { context, secrets, publishContext });
        return {};
      },
      nodeUnpublishVolume: ({ volumeId, targetPath }) => {
        this.#note("NodeUnpublishVolume", volumeId);
        detachMount(targetPath);
        if (existsSync(targetPath)) rmdirSync(targetPath);
        const volume = this.volumes.get(volumeId);
        volume?.published.delete(targetPath);
        if (volume && volume.staged.size === 0 && volume.published.size === 0 && volumeId.startsWith("csi-")) this.#remove(volume);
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
        this.#note("NodeExpandVolume", volumeId);
        return { capacityBytes: capacityRange!.requiredBytes };
      },
    });
    return [identity, controller, node];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#listeners.map((l) => l.close()));
    for (const { staged, published } of this.volumes.values()) for (const path of [...published, ...staged]) detachMount(path);
  }
}

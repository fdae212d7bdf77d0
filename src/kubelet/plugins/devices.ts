// Devices that plugins give to the node, by the name of their resource
// (upstream's pkg/kubelet/cm/devicemanager). Who has which is written on the
// containers themselves, so that the next kubelet knows it.
import { mkdir, readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import type { MessageInitShape } from "@bufbuild/protobuf";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { toValue } from "../../api/quantity.ts";
import { comesFromClaim } from "../../api/rules/extended-resources.ts";
import { isNative } from "../../api/rules/resources.ts";
import type { Logger } from "../../platform/log.ts";
import type { Channel } from "../../rpc/client.ts";
import { type ContainerAllocateResponseSchema, DevicePlugin, Registration } from "../../rpc/gen/kubelet/deviceplugin_pb.ts";
import { type Client, Code, RpcError } from "../../rpc/model/types.ts";
import type { RpcListener } from "../../rpc/server.ts";
import { rpcMessage } from "../cri/client.ts";
import type { DeviceIds } from "../model/labels.ts";
import type { PluginHandler, PluginInfo } from "./registry.ts";

/** What a container gets with its devices. */
export type Given = MessageInitShape<typeof ContainerAllocateResponseSchema>;

export interface DeviceGrant {
  given: Given[];
  ids: DeviceIds;
}

export interface PlacedDevice {
  resource: string;
  id: string;
  /** Its NUMA node, where its plugin tells one. */
  node: number | undefined;
}

export interface DevicesOptions {
  rootDir: string;
  /** Of the containers of active pods, what each has. */
  held(): Iterable<{ pod: string; container: string; devices: DeviceIds }>;
  /** Whether a pod may still use what it was given. */
  isActive(pod: string): boolean;
  /** The node has other devices than before. */
  changed(): void;
  log: Logger;
}

interface Plugin {
  client: Client<typeof DevicePlugin>;
  channel: Channel;
  /** Whether each is healthy, by its ID. */
  devices: Map<string, boolean>;
  /** The NUMA node of those that tell one, by their IDs. */
  nodes: Map<string, number>;
  prefers: boolean;
  preStarts: boolean;
}

const VERSION = "v1beta1";
const TIMEOUT = 60_000;

export const devicesDir = (rootDir: string) => join(rootDir, "device-plugins");

export class Devices implements PluginHandler {
  readonly #o: DevicesOptions;
  readonly #dir: string;
  readonly #plugins = new Map<string, Plugin>();
  /** By "resource/id", whom it was given to; its container may not be there yet. */
  readonly #given = new Map<string, { pod: string; container: string }>();
  #listener: RpcListener | undefined;
  #allocating: Promise<unknown> = Promise.resolve();

  constructor(options: DevicesOptions) {
    this.#o = options;
    this.#dir = devicesDir(options.rootDir);
  }

  /** Where no socket can be, as on some network file systems, there are no device plugins. */
  async start(): Promise<void> {
    try {
      await this.#listen();
    } catch (error) {
      this.#o.log.warn("Failed to start the device plugin registration server", { path: this.#dir, err: error });
    }
  }

  async #listen(): Promise<void> {
    await mkdir(this.#dir, { recursive: true, mode: 0o750 });
    // Plugins take a new socket of the kubelet's as a call to register again.
    for (const name of await readdir(this.#dir)) if (name.endsWith(".sock")) await rm(join(this.#dir, name), { force: true });
    const { createRpcServer, service } = await import("../../rpc/server.ts");
    const registration = service(Registration, {
      register: async ({ version, endpoint, resourceName }) => {
        await this.register({ name: resourceName, endpoint: join(this.#dir, endpoint), versions: [version] }).catch((error: unknown) => {
          throw new RpcError(Code.Unknown, (error as Error).message, { cause: error });
        });
        return {};
      },
    });
    this.#listener = await createRpcServer({ services: [registration] }).listen({ unix: join(this.#dir, "kubelet.sock") });
  }

  async stop(): Promise<void> {
    await this.#listener?.close();
    await Promise.all([...this.#plugins.values()].map((p) => p.channel.close()));
  }

  async register({ name, endpoint, versions }: PluginInfo): Promise<void> {
    if (!versions.includes(VERSION))
      throw new Error(
        `requested API version ${JSON.stringify(versions.join())} is not supported by kubelet. Supported version is ${VERSION}`,
      );
    if (isNative(name)) throw new Error(`the ResourceName ${JSON.stringify(name)} is invalid`);
    const { connect, createClient } = await import("../../rpc/client.ts");
    const channel = connect({ unix: endpoint });
    const client = createClient(DevicePlugin, channel);
    const before = this.#plugins.get(name);
    const plugin: Plugin = { client, channel, devices: before?.devices ?? new Map(), nodes: new Map(), prefers: false, preStarts: false };
    this.#plugins.set(name, plugin);
    await before?.channel.close();
    void this.#watch(name, plugin);
  }

  async unregister(name: string): Promise<void> {
    await this.#plugins.get(name)?.channel.close();
  }

  async #watch(name: string, plugin: Plugin): Promise<void> {
    try {
      const options = await plugin.client.getDevicePluginOptions({}, { timeout: TIMEOUT });
      plugin.prefers = options.getPreferredAllocationAvailable;
      plugin.preStarts = options.preStartRequired;
      for await (const { devices } of plugin.client.listAndWatch({})) {
        plugin.devices = new Map(devices.map((d) => [d.ID, d.health === "Healthy"]));
        plugin.nodes = new Map(devices.flatMap(({ ID, topology }) => (topology?.nodes[0] ? [[ID, Number(topology.nodes[0].ID)]] : [])));
        this.#o.changed();
      }
    } catch (error) {
      this.#o.log.info("ListAndWatch ended unexpectedly for device plugin", { resource: name, err: rpcMessage(error) });
    }
    if (this.#plugins.get(name) !== plugin) return;
    // Its devices stay known, and go to nobody until it is back.
    for (const id of plugin.devices.keys()) plugin.devices.set(id, false);
    this.#o.changed();
  }

  /** What the node has, and what of it can be given to pods. */
  resources(): { capacity: Record<string, string>; allocatable: Record<string, string> } {
    const count = (of: (healthy: boolean) => boolean) =>
      Object.fromEntries(Array.from(this.#plugins, ([name, { devices }]) => [name, String([...devices.values()].filter(of).length)]));
    return { capacity: count(() => true), allocatable: count((healthy) => healthy) };
  }

  /** How many healthy devices each NUMA node has, of the resources whose devices all tell theirs. */
  byNodes(): Record<string, Record<number, number>> {
    const placed = [...this.#plugins].filter(([, { devices, nodes }]) => nodes.size > 0 && nodes.size === devices.size);
    return Object.fromEntries(
      placed.map(([name, { devices, nodes }]) => {
        const counts: Record<number, number> = {};
        for (const [id, node] of nodes) if (devices.get(id)) counts[node] = (counts[node] ?? 0) + 1;
        return [name, counts];
      }),
    );
  }

  healthy(): PlacedDevice[] {
    return [...this.#plugins].flatMap(([resource, { devices }]) =>
      [...devices].filter(([, isHealthy]) => isHealthy).map(([id]) => this.#placed(resource, id)),
    );
  }

  /** A device counts as healthy until its plugin reports otherwise. */
  isHealthy(resource: string, id: string): boolean {
    return this.#plugins.get(resource)?.devices.get(id) ?? true;
  }

  /** What a container has been given, also before it is made. */
  heldBy(pod: string, container: string): PlacedDevice[] {
    return [...this.#given]
      .filter(([, holder]) => holder.pod === pod && holder.container === container)
      .map(([key]) => {
        // The name of a resource has one slash, an ID any number.
        const at = key.indexOf("/", key.indexOf("/") + 1);
        return this.#placed(key.slice(0, at), key.slice(at + 1));
      });
  }

  #placed(resource: string, id: string): PlacedDevice {
    return { resource, id, node: this.#plugins.get(resource)?.nodes.get(id) };
  }

  /** Takes note of what containers have that an earlier kubelet has made. */
  recall(): void {
    for (const { pod, container, devices } of this.#o.held())
      for (const [resource, ids] of Object.entries(devices)) for (const id of ids) this.#given.set(`${resource}/${id}`, { pod, container });
  }

  #isTaken(resource: string, id: string, pod: string, container: string): boolean {
    const key = `${resource}/${id}`;
    const holder = this.#given.get(key);
    if (holder && !this.#o.isActive(holder.pod)) this.#given.delete(key);
    const now = this.#given.get(key);
    return now !== undefined && !(now.pod === pod && now.container === container);
  }

  /**
   * Gives a container the devices that it asks for; the same ones where it starts again.
   * Throws an Error where there are not as many.
   * @param nodes the NUMA nodes whose devices it gets, where these have enough
   */
  allocate(pod: coreV1.Pod, container: coreV1.Container, nodes: readonly number[] = []): Promise<DeviceGrant | undefined> {
    // One after the other, so that no two choose the same.
    const mine = this.#allocating.then(() => this.#allocate(pod, container, nodes));
    this.#allocating = mine.catch(() => {});
    return mine;
  }

  async #allocate(pod: coreV1.Pod, container: coreV1.Container, nodes: readonly number[]): Promise<DeviceGrant | undefined> {
    const limits = Object.entries(container.resources?.limits ?? {}).filter(([name]) => !isNative(name) && !comesFromClaim(pod, name));
    if (limits.length === 0) return undefined;
    this.recall();
    // One that no plugin has ever had is a number that somebody wrote into the node's status.
    const missing = limits.find(([name]) => !this.#plugins.has(name) && [...this.#given.keys()].some((key) => key.startsWith(`${name}/`)));
    if (missing) throw new Error(`the device plugin of ${missing[0]} has not registered yet`);
    const asked = limits.filter(([name]) => this.#plugins.has(name));
    if (asked.length === 0) return undefined;
    const owner = { pod: pod.metadata.uid!, container: container.name };
    const ids: Record<string, string[]> = {};
    const given: Given[] = [];
    for (const [resource, quantity] of asked) {
      const plugin = this.#plugins.get(resource)!;
      const chosen = await this.#choose(resource, plugin, toValue(quantity), owner, nodes);
      ids[resource] = chosen;
      const { containerResponses } = await plugin.client.allocate({ containerRequests: [{ devicesIds: chosen }] }, { timeout: TIMEOUT });
      given.push(...containerResponses);
      if (plugin.preStarts) await plugin.client.preStartContainer({ devicesIds: chosen }, { timeout: TIMEOUT });
    }
    return { given, ids };
  }

  async #choose(
    resource: string,
    plugin: Plugin,
    count: number,
    owner: { pod: string; container: string },
    nodes: readonly number[],
  ): Promise<string[]> {
    const free = [...plugin.devices]
      .filter(([id, healthy]) => healthy && !this.#isTaken(resource, id, owner.pod, owner.container))
      .map(([id]) => id);
    const own = free.filter((id) => this.#given.has(`${resource}/${id}`)).slice(0, count);
    const near = free.filter((id) => own.includes(id) || nodes.includes(plugin.nodes.get(id) ?? -1));
    const all = near.length >= count ? near : free;
    if (all.length < count)
      throw new Error(`requested number of devices unavailable for ${resource}. Requested: ${count}, Available: ${all.length}`);
    let chosen = [...own, ...all.filter((id) => !own.includes(id))].slice(0, count);
    if (plugin.prefers && own.length < count) {
      const request = { availableDeviceIDs: all, mustIncludeDeviceIDs: own, allocationSize: count };
      const { containerResponses } = await plugin.client.getPreferredAllocation({ containerRequests: [request] }, { timeout: TIMEOUT });
      const preferred = containerResponses[0]?.deviceIDs ?? [];
      const isPossible =
        preferred.length === count && preferred.every((id) => all.includes(id)) && own.every((id) => preferred.includes(id));
      if (isPossible) chosen = preferred;
    }
    for (const id of chosen) this.#given.set(`${resource}/${id}`, owner);
    return chosen;
  }
}

// Takes a pod to the node that was chosen for it: by the extension points from
// Permit to PostBind, with the binding itself between them.
import type * as coreV1 from "../api/gen/core/v1.ts";
import { pods } from "../client/resources.ts";
import type { ApiTransport } from "../client/transport.ts";
import type { Extender } from "./extenders/extender.ts";
import type { Attempt } from "./framework/plugin.ts";
import type { PodInfo } from "./pod-info.ts";
import type { VolumeBinding } from "./volume-binding.ts";
import type { Late, Volumes } from "./volumes.ts";

/** A plugin does not let the pod go there after all. */
export class Rejected extends Error {
  readonly plugin: string;
  constructor(plugin: string, reason: string) {
    super(reason);
    this.plugin = plugin;
  }
}

export interface BinderOptions {
  transport: ApiTransport;
  volumes: Volumes;
  volumeBinding: VolumeBinding;
}

export class Binder {
  readonly #options: BinderOptions;

  constructor(options: BinderOptions) {
    this.#options = options;
  }

  /** Whether there is something to wait for before the pod is bound. */
  static prepares({ hasClaims, profile }: PodInfo): boolean {
    return hasClaims || profile.own.permit.length > 0 || profile.own.preBind.length > 0;
  }

  /** Whether that may take a while. */
  waits(info: PodInfo, at: coreV1.Node | undefined): boolean {
    const { own } = info.profile;
    return own.permit.length + own.preBind.length + this.#late(info, at).length > 0;
  }

  #late(info: PodInfo, at: coreV1.Node | undefined): Late[] {
    return (at && info.hasClaims && this.#options.volumes.needs(info.pod, info.profile.on.filter)?.late(at)) || [];
  }

  /** Does all that has to be done before the binding. Throws why it can't be. */
  async prepare(info: PodInfo, at: coreV1.Node | undefined, node: string, attempt: Attempt): Promise<void> {
    const { own } = info.profile;
    for (const { name, plugin } of own.permit) {
      const reason = await plugin.permit!(attempt, node);
      if (reason !== undefined) throw new Rejected(name, reason);
    }
    await named("VolumeBinding", () => this.#bindVolumes(info, at, node));
    for (const { name, plugin } of own.preBind) await named(name, () => plugin.preBind!(attempt, node));
  }

  async #bindVolumes(info: PodInfo, at: coreV1.Node | undefined, node: string): Promise<void> {
    const { volumes, volumeBinding } = this.#options;
    const late = this.#late(info, at);
    if (late.length === 0) return;
    const holder = info.pod.metadata.uid ?? info.key;
    volumes.reserve(holder, late);
    try {
      await volumeBinding.bind(late, node, 1000 * info.profile.bindTimeout);
    } finally {
      volumes.release(holder);
    }
  }

  async bind({ pod, profile }: PodInfo, node: string, attempt: Attempt | undefined, extender: Extender | undefined): Promise<void> {
    if (extender) return extender.bind(pod, node);
    for (const { plugin } of profile.own.bind) if (await plugin.bind!(attempt!, node)) return;
    const { namespace, name, uid } = pod.metadata;
    if (!profile.on.bind.has("DefaultBinder")) throw new Error(`no bind plugin has bound pod ${namespace}/${name}`);
    const binding: coreV1.Binding = {
      apiVersion: "v1",
      kind: "Binding",
      metadata: { namespace, name, uid },
      target: { kind: "Node", name: node },
    };
    await this.#options.transport.create({ ...pods, namespace, name, subresource: "binding" }, binding);
  }
}

async function named(plugin: string, work: () => Promise<void>): Promise<void> {
  try {
    await work();
  } catch (error) {
    throw new Error(`running PreBind plugin ${JSON.stringify(plugin)}: ${error instanceof Error ? error.message : String(error)}`);
  }
}

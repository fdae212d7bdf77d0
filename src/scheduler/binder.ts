// The binding cycle: runs the Permit, PreBind and Bind extension points for a pod's chosen node.

import type * as coreV1 from "../api/gen/core/v1.ts";
import { pods } from "../client/resources.ts";
import type { ApiTransport } from "../client/transport.ts";
import type { Extender } from "./extenders/extender.ts";
import type { Attempt } from "./framework/plugin.ts";
import type { ExtensionPoint, ExtensionStatus, Metrics } from "./metrics.ts";
import { runPlugin } from "./plugin-runner.ts";
import type { PodInfo } from "./pod-info.ts";
import type { VolumeBinding } from "./volume-binding.ts";
import type { BindingInfo, Volumes } from "./volumes.ts";

/** A plugin rejected the pod. */
export class PluginRejectedError extends Error {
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
  metrics: Metrics;
}

export class Binder {
  readonly #options: BinderOptions;

  constructor(options: BinderOptions) {
    this.#options = options;
  }

  static needsPrepare({ hasPvcs, profile }: PodInfo): boolean {
    return hasPvcs || profile.plugins.permit.length > 0 || profile.plugins.preBind.length > 0;
  }

  /** Whether Permit or PreBind may block. */
  mayWait(info: PodInfo, node: coreV1.Node | undefined): boolean {
    const { plugins } = info.profile;
    return (
      plugins.permit.length + plugins.preBind.length + this.#delayedBindings(info, node).length > 0
    );
  }

  #delayedBindings(info: PodInfo, node: coreV1.Node | undefined): BindingInfo[] {
    return (
      (node &&
        info.hasPvcs &&
        this.#options.volumes
          .podVolumes(info.pod, info.profile.enabledPlugins.filter)
          ?.bindings(node)) ||
      []
    );
  }

  /**
   * Runs Permit and PreBind, including volume binding. Throws if a plugin rejects the pod or fails.
   */
  async prepare(
    info: PodInfo,
    node: coreV1.Node | undefined,
    nodeName: string,
    attempt: Attempt,
  ): Promise<void> {
    const { plugins } = info.profile;
    // Without Permit plugins, the volumes must be reserved before this function first yields.
    if (plugins.permit.length > 0)
      await this.#timed(info, "Permit", async () => {
        for (const { name, plugin } of plugins.permit) {
          const reason = await plugin.permit!(attempt, nodeName);
          if (reason !== undefined) throw new PluginRejectedError(name, reason);
        }
      });
    await this.#timed(info, "PreBind", async () => {
      await runPlugin('PreBind plugin "VolumeBinding"', () =>
        this.#bindVolumes(info, node, nodeName),
      );
      for (const { name, plugin } of plugins.preBind)
        await runPlugin(`PreBind plugin "${name}"`, () => plugin.preBind!(attempt, nodeName));
    });
  }

  async #timed(
    { profile }: PodInfo,
    point: ExtensionPoint,
    run: () => Promise<void>,
  ): Promise<void> {
    const startedAt = performance.now();
    let status: ExtensionStatus = "Success";
    try {
      await run();
    } catch (error) {
      status = error instanceof PluginRejectedError ? "Unschedulable" : "Error";
      throw error;
    } finally {
      const took = performance.now() - startedAt;
      this.#options.metrics.observeExtensionPoint(profile.schedulerName, point, status, took);
    }
  }

  async #bindVolumes(
    info: PodInfo,
    node: coreV1.Node | undefined,
    nodeName: string,
  ): Promise<void> {
    const { volumes, volumeBinding } = this.#options;
    const bindings = this.#delayedBindings(info, node);
    if (bindings.length === 0) return;
    using _ = volumes.assume(bindings, nodeName);
    const timeout = 1000 * info.profile.volumeBindTimeoutSeconds;
    await volumeBinding.bind({ pod: info.pod, node: nodeName, bindings }, timeout);
  }

  bind(
    info: PodInfo,
    nodeName: string,
    attempt: Attempt | undefined,
    extenders: readonly Extender[],
  ): Promise<void> {
    const index = extenders.findIndex((extender) => extender.isBinder);
    const extender = extenders[index];
    if (!extender)
      return this.#timed(info, "Bind", () => this.#runBindPlugins(info, nodeName, attempt));
    return extender.bind(info.pod, nodeName).catch((error) => {
      if (!extender.ignorable) throw error;
      return this.bind(info, nodeName, attempt, extenders.slice(index + 1));
    });
  }

  async #runBindPlugins(
    { pod, profile }: PodInfo,
    nodeName: string,
    attempt: Attempt | undefined,
  ): Promise<void> {
    for (const { name, plugin } of profile.plugins.bind)
      if (await runPlugin(`Bind plugin "${name}"`, () => plugin.bind!(attempt!, nodeName))) return;
    const { namespace, name, uid } = pod.metadata;
    if (!profile.enabledPlugins.bind.has("DefaultBinder"))
      throw new Error(`no bind plugin has bound pod ${namespace}/${name}`);
    const binding: coreV1.Binding = {
      apiVersion: "v1",
      kind: "Binding",
      metadata: { namespace, name, uid },
      target: { kind: "Node", name: nodeName },
    };
    const target = { ...pods, namespace, name, subresource: "binding" };
    await runPlugin('Bind plugin "DefaultBinder"', () =>
      this.#options.transport.create(target, binding),
    );
  }
}

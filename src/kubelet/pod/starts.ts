// Starting a pod's containers, in a sandbox that may have to be made first.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { unlessAborted } from "../../platform/wait.ts";
import { WaitError } from "../images/manager.ts";
import type { RuntimePod } from "../model/runtime-pod.ts";
import type { PodActions } from "./actions.ts";
import type { Attempts } from "./attempts.ts";
import { type PodContext, recorder } from "./context.ts";
import { checkCrashLoop, createSandbox, ensureImage, makeSandboxConfig, type Sandbox, startContainer, writeHosts } from "./starter.ts";
import type { PodVolumes } from "./volumes.ts";

export interface StartsOptions {
  ctx: PodContext;
  attempts: Attempts;
  volumes: PodVolumes;
  /** Called when the status may have changed. */
  publish(): void;
  /** Has the pod looked at again after so many milliseconds. */
  wakeIn(ms: number): void;
  /** The same for when its tokens have to be renewed. */
  wakeForTokens(): void;
}

export class Starts {
  readonly #o: StartsOptions;

  constructor(options: StartsOptions) {
    this.#o = options;
  }

  /** Starts containers, and before them the sandbox, volumes and images side by side; true when something was done. */
  async start(pod: coreV1.Pod, wanted: coreV1.Container[], actions: PodActions, rt: RuntimePod, signal: AbortSignal): Promise<boolean> {
    const { ctx, attempts } = this.#o;
    const now = Date.now();
    const config = makeSandboxConfig(ctx, pod, actions.attempt);
    // Those in a crash loop wait; their images are not asked for.
    const due = wanted.filter((c) => !this.#held(c) && this.#try(pod, c, () => checkCrashLoop(ctx, pod, c, rt, now)));
    if (due.length === 0 && !actions.createSandbox) {
      this.#o.publish();
      return false;
    }
    const images = new Map(due.map((c) => [c.name, attempts.image(c, () => ensureImage(ctx, pod, c, config, signal))]));
    const volumes = this.#o.volumes.setUp(pod, signal);
    volumes.catch(() => {});
    const sandbox = await this.#sandbox(pod, actions, config, rt);
    if (signal.aborted) return true;
    if (actions.createSandbox) this.#o.publish();
    await unlessAborted(volumes, signal);
    this.#o.wakeForTokens();
    let started = actions.createSandbox;
    for (const container of due) {
      if (signal.aborted) return true;
      try {
        const image = await unlessAborted(images.get(container.name)!, signal);
        await startContainer(ctx, { pod, container, sandbox, image, rt, signal });
        attempts.started(container);
        started = true;
      } catch (error) {
        if (signal.aborted) return true;
        this.#failed(pod, container, error);
        if (actions.createSandbox && pod.spec.hostUsers === false) ctx.starts.userNamespaced.failed++;
        if (error instanceof WaitError && (error.reason === "RunContainerError" || error.reason === "PostStartHookError")) started = true;
        // The next init container must wait for this one.
        if (actions.initContainers.includes(container)) break;
      }
    }
    return started;
  }

  /** The pod's sandbox, made if need be, with its addresses and hosts file. */
  async #sandbox(pod: coreV1.Pod, actions: PodActions, config: Sandbox["config"], rt: RuntimePod): Promise<Sandbox> {
    const { ctx } = this.#o;
    const id = actions.createSandbox ? await createSandbox(ctx, pod, config) : actions.sandboxId!;
    if (actions.createSandbox) rt = await ctx.pleg.refresh(pod.metadata.uid!);
    const found = rt.sandboxes.find((s) => s.id === id);
    if (!found) throw new Error(`sandbox ${id} not found after it was created`);
    if (actions.createSandbox && !pod.spec.hostNetwork && found.ips.length === 0) throw new Error(`sandbox ${id} has no IP address`);
    await Promise.all([
      writeHosts(ctx, pod, found.ips),
      actions.createSandbox && !pod.spec.hostNetwork ? ctx.connected(pod, found.ips) : undefined,
    ]);
    return { id, config, ips: found.ips };
  }

  #try(pod: coreV1.Pod, container: coreV1.Container, check: () => void): boolean {
    try {
      check();
      return true;
    } catch (error) {
      this.#failed(pod, container, error);
      return false;
    }
  }

  #failed(pod: coreV1.Pod, container: coreV1.Container, error: unknown): void {
    const { reason, after } = this.#o.attempts.failed(container, error);
    if (reason === "ErrImagePull" || reason === "ImagePullBackOff")
      recorder(this.#o.ctx, pod, container)("Warning", "Failed", `Error: ${reason}`);
    this.#o.wakeIn(after);
  }

  /** Whether it is too soon to try a container again. */
  #held(container: coreV1.Container): boolean {
    const left = this.#o.attempts.left(container);
    if (left > 0) this.#o.wakeIn(left);
    return left > 0;
  }
}

// Tracks attempts to start a pod's containers: their images, last failures and retry times.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { backoffDelay } from "../../platform/time/backoff.ts";
import type { Clock } from "../../platform/time/clock.ts";
import type { WaitReason } from "../../pod/container-status.ts";
import { formatRpcError } from "../cri/client.ts";
import { type ResolvedImage, WaitError } from "../images/manager.ts";
import { pullFailureReasons } from "../images/pull-failure.ts";

/**
 * The retry backoff, in milliseconds, for start failures that do not specify their own retry delay.
 */
const retryBackoff = { initial: 500, max: 10_000 };
/**
 * Milliseconds from an ErrImagePull to the next sync, which changes the waiting reason to
 * ImagePullBackOff.
 */
const SHOW_BACKOFF_AFTER = 1000;
/**
 * Milliseconds between repeated BackOff events, plus up to 50% jitter (upstream's backOffPeriod).
 */
const REPEAT_BACKOFF = 10_000;
const isBackoff = (reason: string) =>
  reason === "CrashLoopBackOff" || reason === "ImagePullBackOff";

export class StartAttempts {
  /** The waiting reason of each container, by container name. */
  readonly reasons = new Map<string, WaitReason>();
  readonly #retryAt = new Map<string, number>();
  readonly #images = new Map<string, { image: string; found: Promise<ResolvedImage> }>();
  readonly #clock: Clock;
  #retries = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Caches a container's image lookup across syncs. */
  image(container: coreV1.Container, ensure: () => Promise<ResolvedImage>): Promise<ResolvedImage> {
    const image = container.image ?? "";
    const known = this.#images.get(container.name);
    if (known?.image === image) return known.found;
    const found = ensure();
    this.#images.set(container.name, { image, found });
    found.catch(() => this.#images.delete(container.name));
    return found;
  }

  recordSuccess(container: coreV1.Container): void {
    this.#images.delete(container.name);
    this.#retryAt.delete(container.name);
    this.reasons.delete(container.name);
    this.#retries = 0;
  }

  /** Records a failure, and returns its reason and the retry delay in milliseconds. */
  recordFailure(
    container: coreV1.Container,
    error: unknown,
  ): { reason: string; retryAfter: number } {
    this.#images.delete(container.name);
    const wait = error instanceof WaitError ? error : undefined;
    const reason = wait?.reason ?? "CreateContainerError";
    this.reasons.set(container.name, { reason, message: wait?.message ?? formatRpcError(error) });
    let retryAfter = wait?.retryAfter ?? backoffDelay(retryBackoff, this.#retries);
    if (pullFailureReasons.includes(reason)) retryAfter = Math.min(SHOW_BACKOFF_AFTER, retryAfter);
    else if (isBackoff(reason))
      retryAfter = Math.min(retryAfter, REPEAT_BACKOFF * (1 + Math.random() / 2));
    else if (wait?.retryAfter === undefined) this.#retries++;
    this.#retryAt.set(container.name, this.#clock.elapsed() + retryAfter);
    return { reason, retryAfter };
  }

  /** Milliseconds until a container may be tried again. 0 or less means now. */
  remainingBackoff(container: coreV1.Container): number {
    return (this.#retryAt.get(container.name) ?? 0) - this.#clock.elapsed();
  }

  /** Resets the retry delays after the pod changed. */
  resetDelays(): void {
    this.#retryAt.clear();
    this.#retries = 0;
  }

  /** Resets the retry delays of config errors, after a referenced object changed. */
  resetConfigErrors(): void {
    for (const [name, { reason }] of this.reasons)
      if (reason === "CreateContainerConfigError") this.#retryAt.delete(name);
    this.#retries = 0;
  }
}

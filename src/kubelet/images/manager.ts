// Makes sure that a container's image is on the node (upstream's
// pkg/kubelet/images): pull policy, backoff, credentials, and the events.

import { formatDuration } from "../../api/codec/time.ts";
import type { FeatureGates } from "../../api/features/gates.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import {
  formatReference,
  KEEP_IMAGE_ANNOTATION,
  parseReference,
  repository,
  withDefaultTag,
} from "../../api/rules/image-reference.ts";
import { type Clock, realClock } from "../../platform/time/clock.ts";
import { waitAtMost } from "../../platform/time/wait.ts";
import { Backoff } from "../../pod/backoff.ts";
import { imagePresentMessage } from "../../pod/events.ts";
import { imageNameError } from "../../pod/image-name.ts";
import type { ImageUser } from "../../pod/non-root.ts";
import { type Cri, formatRpcError } from "../cri/client.ts";
import { metrics } from "../model/metrics.ts";
import type { SandboxConfig } from "../model/runtime-config.ts";
import {
  type Credential,
  credentialsFor,
  type DockerConfig,
  type NodeCredentialSource,
} from "./credentials.ts";
import { describePullFailure } from "./pull-failure.ts";
import type { PullQueue } from "./pull-queue.ts";
import type { ImagePullSecret, PullRecords } from "./pull-records.ts";

/** An error that keeps a container waiting. `reason` appears in the container's status. */
export class WaitError extends Error {
  override name = "WaitError";
  readonly reason: string;
  /** Milliseconds until the next retry, if known. */
  readonly retryAfter?: number;
  constructor(
    reason: string,
    message: string,
    options: { retryAfter?: number; cause?: unknown } = {},
  ) {
    super(message, { cause: options.cause });
    this.reason = reason;
    this.retryAfter = options.retryAfter;
  }
}

export interface ResolvedImage {
  /** The image reference for CreateContainer. */
  ref: string;
  user: ImageUser;
}

interface PresentImage extends ResolvedImage {
  size: bigint;
  /** Whether the embedded runtime got it from `kubun image`, and not from a kubelet's pull. */
  isKept: boolean;
  tags: readonly string[];
}

export type RecordEvent = (
  type: "Normal" | "Warning",
  reason: string,
  message: string,
  annotations?: Record<string, string>,
) => void;

export interface ImageRequest {
  pod: coreV1.Pod;
  container: coreV1.Container;
  sandbox: SandboxConfig;
  runtimeHandler: string;
  credentials(): Promise<DockerConfig[]>;
  record: RecordEvent;
  gates: FeatureGates;
  signal: AbortSignal;
}

const INITIAL_BACKOFF = 10_000;
const MAX_BACKOFF = 300_000;
/** Milliseconds between checks of whether an image that is being pulled was added to the node. */
const PRELOAD_POLL_PERIOD = 2000;
const DISK_FULL = /\bENOSPC\b|no space left on device/i;

/** The bounds of upstream's label image_size_in_bytes. Its units are powers of 1,024. */
const sizeClasses = "0 10MB 100MB 500MB 1GB 5GB 10GB 20GB 30GB 40GB 60GB 100GB".split(" ");

function sizeClassOf(size: bigint): string {
  const bytesOf = (bound: string): number =>
    Number.parseInt(bound, 10) * 2 ** (bound.endsWith("GB") ? 30 : 20);
  const upper = sizeClasses.findIndex((bound) => size <= bytesOf(bound));
  if (upper === 0) return "N/A";
  return upper < 0 ? "GT100GB" : `${sizeClasses[upper - 1]}-${sizeClasses[upper]}`;
}

const isDiskFull = (error: unknown): boolean => DISK_FULL.test(describePullFailure("", error).text);

/** Runtimes choose snapshotters and policies by the pod's annotations. Ours are not for pods. */
function imageSpec(image: string, { pod, runtimeHandler }: ImageRequest) {
  const all = Object.entries(pod.metadata.annotations ?? {});
  const annotations = Object.fromEntries(all.filter(([key]) => !key.startsWith("kubun.dev/")));
  return { image, annotations, runtimeHandler };
}

/** Returns the image name to send to the runtime. Throws WaitError InvalidImageName. */
export function applyDefaultImageTag(image: string): string {
  const error = imageNameError(image);
  if (error) throw new WaitError("InvalidImageName", error);
  return withDefaultTag(image);
}

/** Formats whole milliseconds as a Go duration. */
export const goDuration = (ms: number): string => formatDuration(Math.trunc(ms) * 1e6);

/** A pulled image and the Secret that was used, if any. */
interface Pulled {
  ref: string;
  secret?: ImagePullSecret;
}

/**
 * Wraps an image pull, so that the node can set up what the pull needs, or supply the image itself.
 */
export type PullWrapper = (image: string, pull: () => Promise<Pulled>) => Promise<Pulled>;

export class ImageManager {
  readonly #clock: Clock;
  readonly #cri: Cri;
  readonly #providers: NodeCredentialSource | undefined;
  readonly #aroundPull: PullWrapper;
  readonly #queue: PullQueue | undefined;
  readonly #backoff = new Backoff(INITIAL_BACKOFF, MAX_BACKOFF);
  readonly #errors = new Map<string, string>();
  /** The pull records, which say which credentials may use which image. */
  readonly pullRecords: PullRecords;
  /** When each image was last used by a container, for the garbage collector. */
  readonly lastUsed = new Map<string, number>();
  /**
   * The garbage collector's hook, which is called before a pull, and after one that has found the
   * disk full. It resolves with whether it has deleted an image, and never rejects.
   */
  makeRoom: (isFull: boolean) => Promise<boolean> = async () => false;

  constructor(
    cri: Cri,
    records: PullRecords,
    providers?: NodeCredentialSource,
    aroundPull: PullWrapper = (_, pull) => pull(),
    clock: Clock = realClock,
    queue?: PullQueue,
  ) {
    this.#queue = queue;
    this.#clock = clock;
    this.#aroundPull = aroundPull;
    this.#providers = providers;
    this.#cri = cri;
    this.pullRecords = records;
  }

  /** Resolves with the image once it is present on the node. Throws WaitError. */
  async ensure(request: ImageRequest): Promise<ResolvedImage> {
    const { container, record } = request;
    const image = container.image ?? "";
    const policy = container.imagePullPolicy ?? "IfNotPresent";
    let name: string;
    try {
      name = applyDefaultImageTag(image);
    } catch (error) {
      record("Warning", "InspectFailed", (error as Error).message);
      throw error;
    }
    const present = await this.#inspect(name, request).catch((error: unknown) => {
      const message = `Failed to inspect image ${JSON.stringify(image)}: ${formatRpcError(error)}`;
      record("Warning", "InspectFailed", message);
      throw new WaitError("ImageInspectError", message, { cause: error });
    });
    // Resolve credentials at most once, because each lookup reports missing Secrets.
    const credentials =
      present || policy !== "Never" ? credentialsFor(name, await request.credentials()) : [];
    const secrets = credentials.flatMap((c) => c.secret ?? []);
    if (
      present &&
      policy !== "Always" &&
      (this.#isPreloaded(name, present) ||
        this.pullRecords.isAccessible(name, repository(parseReference(name)), present.ref, secrets))
    ) {
      record("Normal", "Pulled", imagePresentMessage(image, request.gates));
      return present;
    }
    if (policy === "Never") {
      const message = present
        ? `Container image ${JSON.stringify(image)} is present with pull policy of Never but does not have the proper credentials to access the image`
        : `Container image ${JSON.stringify(image)} is not present with pull policy of Never`;
      record("Warning", "ErrImageNeverPull", message);
      throw new WaitError("ErrImageNeverPull", message);
    }
    if (policy === "Always") return this.#pull(name, credentials, request);
    return this.#pullUnlessPreloaded(name, credentials, request);
  }

  /** Drops the backoff of a pod that is gone. */
  forget(podUid: string): void {
    this.#backoff.resetByPrefix(`${podUid}_`);
    for (const key of this.#errors.keys())
      if (key.startsWith(`${podUid}_`)) this.#errors.delete(key);
  }

  /**
   * First turns the intents of interrupted pulls into records. The next failed pull would remove the
   * intent, and a private image would then count as preloaded.
   */
  async #inspect(name: string, request: ImageRequest): Promise<PresentImage | undefined> {
    for (const image of this.pullRecords.interruptedPulls()) {
      const found = await this.#status(image, request);
      if (found && !found.isKept)
        this.pullRecords.recordInterruptedPull(image, repository(parseReference(image)), found.ref);
    }
    return this.#status(name, request);
  }

  #isPreloaded(name: string, { isKept, ref, tags }: PresentImage): boolean {
    const reference = parseReference(name);
    const records = this.pullRecords;
    // Other runtimes do not say who added an image, but no pull has given it a tag of this repository.
    const isUsers =
      isKept ||
      (records.wasEverPulled(ref) &&
        tags.includes(formatReference(reference)) &&
        !records.wasPulled(name, repository(reference), ref));
    return isUsers && records.isPreloaded(name, repository(reference));
  }

  /** A pull from a registry that does not answer lasts minutes, in which the user may build the image. */
  async #pullUnlessPreloaded(
    name: string,
    credentials: readonly Credential[],
    request: ImageRequest,
  ): Promise<ResolvedImage> {
    // The failure of an abandoned pull gets no Event and no backoff.
    const abandoned = new AbortController();
    const signal = AbortSignal.any([request.signal, abandoned.signal]);
    const pull = this.#pull(name, credentials, { ...request, signal });
    for (;;) {
      const pulled = await waitAtMost(pull, PRELOAD_POLL_PERIOD, this.#clock);
      if (pulled) return pulled;
      if (request.signal.aborted) return pull;
      // The pull reports a runtime that is down.
      const present = await this.#status(name, request).catch(() => undefined);
      if (!present || !this.#isPreloaded(name, present)) continue;
      abandoned.abort();
      request.record(
        "Normal",
        "Pulled",
        imagePresentMessage(request.container.image!, request.gates),
      );
      return present;
    }
  }

  async #pull(
    name: string,
    credentials: readonly Credential[],
    request: ImageRequest,
  ): Promise<ResolvedImage> {
    const { pod, container, record, signal } = request;
    const quoted = JSON.stringify(container.image);
    const key = `${pod.metadata.uid}_${container.image}`;
    const remainingBackoff = this.#backoff.remainingSinceUpdate(key, this.#clock.elapsed());
    if (remainingBackoff > 0) {
      const message = `Back-off pulling image ${quoted}`;
      record("Normal", "BackOff", message);
      const error = this.#errors.get(key);
      throw new WaitError("ImagePullBackOff", error ? `${message}: ${error}` : message, {
        retryAfter: remainingBackoff,
      });
    }
    record("Normal", "Pulling", `Pulling image ${quoted}`);
    const startedAt = this.#clock.elapsed();
    try {
      let pullingAt = startedAt;
      const pull = (): Promise<string> => {
        pullingAt = this.#clock.elapsed();
        return this.#recordedPull(name, credentials, request);
      };
      const ref = await (this.#queue?.run(pull, signal) ?? pull());
      const found = (await this.#status(ref, request)) ?? (await this.#status(name, request));
      if (!found) throw new Error(`image ${quoted} not found after it was pulled`);
      const endedAt = this.#clock.elapsed();
      const took = goDuration(endedAt - pullingAt);
      record(
        "Normal",
        "Pulled",
        `Successfully pulled image ${quoted} in ${took} (${goDuration(endedAt - startedAt)} including waiting). Image size: ${found.size} bytes.`,
      );
      const labels = { image_size_in_bytes: sizeClassOf(found.size) };
      metrics.imagePulls.observe((endedAt - startedAt) / 1000, labels);
      this.#backoff.reset(key);
      this.#errors.delete(key);
      return found;
    } catch (error) {
      if (signal.aborted) throw error;
      const { reason, message, text } = describePullFailure(container.image!, error);
      record("Warning", "Failed", `Failed to pull image ${quoted}: ${text}`);
      this.#backoff.next(key, this.#clock.elapsed());
      this.#errors.set(key, `${reason}: ${message}`);
      throw new WaitError(reason, message || `failed to pull image ${quoted}`, {
        retryAfter: this.#backoff.remainingSinceUpdate(key, this.#clock.elapsed()),
        cause: error,
      });
    }
  }

  async #recordedPull(
    name: string,
    credentials: readonly Credential[],
    request: ImageRequest,
  ): Promise<string> {
    let pulled: Pulled | undefined;
    try {
      // If the pull intent cannot be recorded, the pull does not start.
      this.pullRecords.recordPullIntent(name);
      // Joining a running pull would give the image that the tag had before this request. The
      // runtime shares the layers.
      pulled = await this.#withRoom(() =>
        this.#aroundPull(name, () => this.#pullWithCredentials(name, credentials, request)),
      );
      return pulled.ref;
    } finally {
      this.pullRecords.recordPullResult(
        name,
        repository(parseReference(name)),
        pulled?.ref,
        pulled?.secret,
      );
    }
  }

  /** Pulls can fill a small disk long before the next periodic collection. */
  async #withRoom(pull: () => Promise<Pulled>): Promise<Pulled> {
    await this.makeRoom(false);
    try {
      return await pull();
    } catch (error) {
      if (!isDiskFull(error) || !(await this.makeRoom(true))) throw error;
      return await pull();
    }
  }

  /** Tries the pod's credentials, then the node's. Pulls anonymously if there are none. */
  async #pullWithCredentials(
    name: string,
    podCredentials: readonly Credential[],
    request: ImageRequest,
  ): Promise<Pulled> {
    const credentials = [
      ...podCredentials,
      ...((await this.#providers?.credentialsFor(name)) ?? []),
    ];
    const image = {
      ...imageSpec(name, request),
      userSpecifiedImage: request.container.image ?? "",
    };
    const failures: unknown[] = [];
    for (const credential of credentials.length > 0 ? credentials : [undefined]) {
      try {
        const auth = credential && { auth: credential.auth };
        const { imageRef } = await this.#cri.image.pullImage({
          image,
          sandboxConfig: request.sandbox,
          ...auth,
        });
        return { ref: imageRef, secret: credential?.secret };
      } catch (error) {
        failures.push(error);
        if (isDiskFull(error)) break;
      }
    }
    throw failures.length === 1 ? failures[0] : new AggregateError(failures);
  }

  async #status(name: string, request: ImageRequest): Promise<PresentImage | undefined> {
    const { image } = await this.#cri.image.imageStatus({ image: imageSpec(name, request) });
    if (!image) return undefined;
    this.lastUsed.set(image.id, this.#clock.elapsed());
    const user: ImageUser = image.uid
      ? { uid: Number(image.uid.value) }
      : image.username
        ? { username: image.username }
        : { uid: 0 };
    const isKept = image.spec?.annotations[KEEP_IMAGE_ANNOTATION] === "true";
    return { ref: image.id, user, size: image.size, isKept, tags: image.repoTags };
  }
}

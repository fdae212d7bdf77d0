// The in-process ApiTransport. It passes frozen objects without serialization, through the same
// authorization and admission.
import { deepFreeze } from "../../api/equal.ts";
import { apiVersion, type KubeList, type KubeObject } from "../../api/object.ts";
import { gone, StatusError, serviceUnavailable } from "../../api/status.ts";
import { isHeartbeat } from "../../client/heartbeat.ts";
import { logTarget } from "../../client/path.ts";
import type { OnWarning } from "../../client/server-warnings.ts";
import type {
  ApiTransport,
  DeleteOptions,
  ListOptions,
  LogRequest,
  PatchType,
  Target,
  WatchEvent,
  WatchOptions,
  WriteOptions,
} from "../../client/transport.ts";
import { MAX_TIMER_DELAY } from "../../platform/time/clock.ts";
import type { RequestContext, UserInfo } from "../model/request.ts";
import type { WatchItem } from "../registry/watch.ts";
import type { Api } from "./api.ts";

type NamedTarget = Target & { name: string };

export class DirectTransport implements ApiTransport {
  readonly #api: Api;
  readonly #user: UserInfo;
  /** The default field manager. */
  readonly #manager: string;
  readonly #aggregatedTransport: (target: Target) => ApiTransport | undefined;
  readonly #raw: (path: string, user: UserInfo) => Promise<unknown>;
  readonly #onWarning: OnWarning | undefined;

  /**
   * @param aggregatedTransport returns the transport for an aggregated API or a pod's log
   * @param onWarning without it, as for the components, no warnings are computed
   */
  constructor(
    api: Api,
    user: UserInfo,
    raw: (path: string, user: UserInfo) => Promise<unknown>,
    aggregatedTransport: (target: Target) => ApiTransport | undefined = () => undefined,
    onWarning?: OnWarning,
  ) {
    this.#onWarning = onWarning;
    this.#aggregatedTransport = aggregatedTransport;
    this.#api = api;
    this.#user = user;
    // Over a socket, the field manager is the program that the User-Agent names.
    this.#manager = user.name
      .replace(/^system:/, "")
      .replace(/^node:.*/, "kubelet")
      .replace(/^serviceaccount:kube-system:.*/, "kube-controller-manager");
    this.#raw = raw;
  }

  #context(options: WriteOptions = {}): RequestContext {
    // Writes would still reach etcd, and watches would open on a cache that no longer changes.
    if (this.#api.registry.storage.isStopped)
      throw serviceUnavailable("the API server has stopped");
    const warn = this.#onWarning;
    const { fieldManager = this.#manager, dryRun, force } = options;
    return {
      user: this.#user,
      fieldManager,
      fieldValidation: options.fieldValidation ?? (warn ? "Warn" : "Ignore"),
      ...(warn ? { warn } : {}),
      ...(dryRun ? { dryRun } : {}),
      ...(force ? { force } : {}),
    };
  }

  #admit(target: Target): Promise<void> | undefined {
    return this.#api.registry.slicer.admit(isHeartbeat(target));
  }

  async get<T = KubeObject>(
    target: NamedTarget,
    options: { resourceVersion?: string } = {},
  ): Promise<T> {
    const aggregated = this.#aggregatedTransport(target);
    if (aggregated) return aggregated.get<T>(target, options);
    await this.#admit(target);
    return (await this.#api.get(this.#context(), target, options.resourceVersion)).object as T;
  }

  async list<T = KubeObject>(target: Target, options: ListOptions = {}): Promise<KubeList<T>> {
    const aggregated = this.#aggregatedTransport(target);
    if (aggregated) return aggregated.list<T>(target, options);
    await this.#admit(target);
    const found = await this.#api.list(this.#context(), target, options);
    const { listKind } = this.#api.listKind(target);
    return Object.freeze({
      kind: listKind,
      apiVersion: apiVersion(target),
      metadata: {
        resourceVersion: found.resourceVersion,
        ...(found.continue ? { continue: found.continue } : {}),
        ...(found.remainingItemCount === undefined
          ? {}
          : { remainingItemCount: found.remainingItemCount }),
      },
      items: found.entries.map((e) => e.object as T),
    });
  }

  async create<T = KubeObject>(target: Target, object: object, options?: WriteOptions): Promise<T> {
    const aggregated = this.#aggregatedTransport(target);
    if (aggregated) return aggregated.create<T>(target, object, options);
    await this.#admit(target);
    return deepFreeze(
      (await this.#api.create(this.#context(options), target, { value: object })).entry.object,
    ) as T;
  }

  async update<T = KubeObject>(
    target: NamedTarget,
    object: object,
    options?: WriteOptions,
  ): Promise<T> {
    const aggregated = this.#aggregatedTransport(target);
    if (aggregated) return aggregated.update<T>(target, object, options);
    await this.#admit(target);
    return deepFreeze(
      (await this.#api.update(this.#context(options), target, { value: object })).entry.object,
    ) as T;
  }

  async patch<T = KubeObject>(
    target: NamedTarget,
    type: PatchType,
    patch: unknown,
    options?: WriteOptions,
  ): Promise<T> {
    const aggregated = this.#aggregatedTransport(target);
    if (aggregated) return aggregated.patch<T>(target, type, patch, options);
    await this.#admit(target);
    return deepFreeze(
      (await this.#api.patch(this.#context(options), target, type, { value: patch })).entry.object,
    ) as T;
  }

  async delete<T = KubeObject>(target: NamedTarget, options: DeleteOptions = {}): Promise<T> {
    const aggregated = this.#aggregatedTransport(target);
    if (aggregated) return aggregated.delete<T>(target, options);
    await this.#admit(target);
    return (await this.#api.delete(this.#context(), target, options)).entry.object as T;
  }

  async deleteCollection(target: Target, options: DeleteOptions & ListOptions = {}): Promise<void> {
    const aggregated = this.#aggregatedTransport(target);
    if (aggregated) return aggregated.deleteCollection(target, options);
    await this.#admit(target);
    await this.#api.deleteCollection(this.#context(), target, options, options);
  }

  async *watch<T = KubeObject>(
    target: Target,
    options: WatchOptions,
    signal: AbortSignal,
  ): AsyncIterable<WatchEvent<T>> {
    if (signal.aborted) return;
    const aggregated = this.#aggregatedTransport(target);
    if (aggregated) return yield* aggregated.watch<T>(target, options, signal);
    const watcher = await this.#api.watch(this.#context(), target, options);
    const stop = () => watcher.close();
    signal.addEventListener("abort", stop, { once: true });
    const timer = options.timeoutSeconds
      ? setTimeout(stop, Math.max(0, Math.min(options.timeoutSeconds * 1000, MAX_TIMER_DELAY)))
      : undefined;
    const { info } = this.#api.resource(target);
    try {
      if (signal.aborted) return;
      options.opened?.();
      for (let batch = await watcher.next(); batch; batch = await watcher.next()) {
        for (const item of batch) {
          if (signal.aborted) return;
          yield event<T>(item, info.kind, apiVersion(info));
        }
      }
    } finally {
      clearTimeout(timer);
      signal.removeEventListener("abort", stop);
      watcher.close();
    }
  }

  logs(request: LogRequest, signal: AbortSignal): AsyncIterable<string> {
    return this.#aggregatedTransport(logTarget(request))!.logs!(request, signal);
  }

  async raw(path: string): Promise<unknown> {
    await this.#api.registry.slicer.admit();
    return this.#raw(path, this.#user);
  }
}

function event<T>(item: WatchItem, kind: string, version: string): WatchEvent<T> {
  if (item.type === "ERROR")
    throw item.status.code === 410 ? gone(item.status.message ?? "") : new StatusError(item.status);
  if (item.type !== "BOOKMARK") return { type: item.type, object: item.entry.object as T };
  return {
    type: "BOOKMARK",
    object: bookmark(kind, version, item.resourceVersion, item.initialEventsEnd),
  };
}

/** The object of a BOOKMARK event. */
export function bookmark(
  kind: string,
  version: string,
  resourceVersion: string,
  initialEventsEnd = false,
): KubeObject {
  return {
    kind,
    apiVersion: version,
    metadata: {
      resourceVersion,
      ...(initialEventsEnd ? { annotations: { "k8s.io/initial-events-end": "true" } } : {}),
    },
  };
}

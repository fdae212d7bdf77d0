// ApiTransport over gRPC-Web, with the services of proto/kubun/cluster. It uses Web APIs alone.
import { roundIntegers } from "../api/codec/exact.ts";
import { jsonSerializer } from "../api/codec/serializer.ts";
import { deepFreeze } from "../api/equal.ts";
import type { ListMeta } from "../api/gen/meta/v1.ts";
import { apiVersion, type KubeList, type KubeObject } from "../api/object.ts";
import { badRequest, isVersionTooLarge, StatusError } from "../api/status.ts";
import { realClock, wait } from "../platform/time/clock.ts";
import { GrpcWebCalls } from "./grpc-web/calls.ts";
import { type EncodedObject, type Method, methods } from "./grpc-web/messages.ts";
import { WatchMultiplexer } from "./grpc-web/watches.ts";
import { MAX_RETRIES, RequestDeadlines, type SendRequest } from "./model/requests.ts";
import type { CommandOutput, CommandRequest, PodAccess } from "./pod-access.ts";
import { withTypeMeta } from "./resources.ts";
import { encodeWithStoredIntegers } from "./rounded-integers.ts";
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
} from "./transport.ts";

export interface GrpcWebTransportOptions {
  /** The server's URL, for error messages. */
  server: string;
  send: SendRequest;
  /** Called when the server rejects the credentials, which gRPC reports without an HTTP error. */
  onUnauthorized?(): void;
  /** Aborts all calls. */
  signal: AbortSignal;
  /** The default field manager, for a page, which cannot set its User-Agent. */
  fieldManager?: string;
  /** Converts the BigInts of a decoded object. By default, they become the nearest numbers. */
  convertBigInts?: ((object: unknown) => unknown) | undefined;
}

type NamedTarget = Target & { name: string };

const locationOf = (target: Target) => ({
  apiVersion: apiVersion(target),
  resource: target.resource,
  namespace: target.namespace,
  name: target.name,
  subresource: target.subresource,
  metadataOnly: target.metadataOnly,
});

const deleteFields = (options: DeleteOptions) => ({
  gracePeriodSeconds: options.gracePeriodSeconds,
  propagation: options.propagationPolicy,
  uid: precondition("uid", options),
  resourceVersion: precondition("resourceVersion", options),
  dryRun: Boolean(options.dryRun?.length),
});

/** The server would take an empty string for no precondition, and delete the object. */
function precondition(
  name: "uid" | "resourceVersion",
  { preconditions }: DeleteOptions,
): string | undefined {
  if (preconditions?.[name] === "") throw badRequest(`preconditions.${name} must not be empty`);
  return preconditions?.[name];
}

/** Waits for as long as the server asks, as for Retry-After. Throws any other error. */
async function waitOrThrow(error: unknown, attempt: number, signal: AbortSignal): Promise<void> {
  const isRetriable = error instanceof StatusError && (error.code === 429 || error.code >= 500);
  const seconds = isRetriable ? error.status.details?.retryAfterSeconds : undefined;
  if (!seconds || attempt >= MAX_RETRIES) throw error;
  await wait(realClock, seconds * 1000, signal);
}

export class GrpcWebTransport implements ApiTransport, PodAccess {
  readonly deletesWithStatus = true;
  readonly #options: GrpcWebTransportOptions;
  readonly #calls: GrpcWebCalls;
  readonly #deadlines: RequestDeadlines;
  readonly #watches: WatchMultiplexer;

  constructor(options: GrpcWebTransportOptions) {
    this.#options = options;
    this.#calls = new GrpcWebCalls(options.server, options.send);
    this.#deadlines = new RequestDeadlines(options.signal);
    this.#watches = new WatchMultiplexer(this.#calls, realClock);
  }

  async get<T = KubeObject>(
    target: NamedTarget,
    options?: { resourceVersion?: string },
  ): Promise<T> {
    return this.#objectOf(await this.#call(methods.get, { ...options, ...locationOf(target) }));
  }

  async list<T = KubeObject>(target: Target, options: ListOptions = {}): Promise<KubeList<T>> {
    const request = { ...options, ...locationOf(target) };
    return this.#withRetries(async (signal) => {
      const objects: T[] = [];
      const fields: ListMeta & { kind?: string } = {};
      const parts = this.#calls.unaryInParts(methods.list, request, signal);
      for await (const { items = [], ...others } of parts) {
        for (const item of items) objects.push(this.#objectOf<T>(item));
        Object.assign(fields, others);
      }
      const { kind, ...metadata } = fields;
      return deepFreeze({ kind, apiVersion: apiVersion(target), metadata, items: objects });
    });
  }

  async create<T = KubeObject>(target: Target, object: object, options?: WriteOptions): Promise<T> {
    const json = jsonSerializer.encodeObject(withTypeMeta(target, object));
    const request = { ...this.#writeFields(target, options), object: { json } };
    return this.#objectOf(await this.#call(methods.create, request));
  }

  async update<T = KubeObject>(
    target: NamedTarget,
    object: object,
    options?: WriteOptions,
  ): Promise<T> {
    const json = await this.#encode(target, withTypeMeta(target, object));
    const request = { ...this.#writeFields(target, options), object: { json } };
    return this.#objectOf(await this.#call(methods.update, request));
  }

  async patch<T = KubeObject>(
    target: NamedTarget,
    type: PatchType,
    patch: unknown,
    options?: WriteOptions,
  ): Promise<T> {
    const request = {
      ...this.#writeFields(target, options),
      type,
      patch:
        type === "json" ? jsonSerializer.encodeObject(patch) : await this.#encode(target, patch),
      force: options?.force,
    };
    return this.#objectOf(await this.#call(methods.patch, request));
  }

  async delete<T = KubeObject>(target: NamedTarget, options: DeleteOptions = {}): Promise<T> {
    if (target.subresource) throw badRequest("a subresource cannot be deleted");
    const request = { ...locationOf(target), ...deleteFields(options) };
    return this.#objectOf((await this.#call(methods.delete, request)).object);
  }

  async deleteCollection(target: Target, options: DeleteOptions & ListOptions = {}): Promise<void> {
    const request = { selection: { ...options, ...locationOf(target) }, ...deleteFields(options) };
    await this.#call(methods.deleteCollection, request);
  }

  async *watch<T = KubeObject>(
    target: Target,
    options: WatchOptions,
    signal: AbortSignal,
  ): AsyncIterable<WatchEvent<T>> {
    const stop = AbortSignal.any([signal, this.#options.signal]);
    const request = { ...options, ...locationOf(target) };
    let isOpen = false;
    const opened = (): void => {
      isOpen = true;
      options.opened?.();
    };
    for (let attempt = 0; ; attempt++) {
      try {
        for await (const events of this.#watches.watch(request, stop, opened))
          for (const { type, object } of events) {
            if (stop.aborted) return;
            yield Object.freeze({
              type,
              object: this.#objectOf(object),
            }) as WatchEvent<T>;
          }
        return;
      } catch (error) {
        this.#reportUnauthorized(error);
        if (isOpen || isVersionTooLarge(error)) throw error;
        await waitOrThrow(error, attempt, stop);
      }
    }
  }

  async *logs(request: LogRequest, signal: AbortSignal): AsyncIterable<string> {
    const stop = AbortSignal.any([signal, this.#options.signal]);
    const decoder = new TextDecoder();
    try {
      for await (const chunks of this.#calls.stream(
        methods.logs,
        { ...request, heartbeats: true },
        stop,
      ))
        for (const { data } of chunks) if (data) yield decoder.decode(data, { stream: true });
    } catch (error) {
      this.#reportUnauthorized(error);
      throw error;
    }
  }

  async run(
    { stdin, ...command }: CommandRequest,
    output: CommandOutput,
    signal: AbortSignal,
  ): Promise<number> {
    const request = { command: { ...command, heartbeats: true }, stdin };
    // Decoding omits a 0. A stream without an exit code ends with an error.
    let exitCode = 0;
    for await (const responses of this.#calls.stream(methods.run, request, signal))
      for (const response of responses) {
        if (response.stdout) await output.onStdout(response.stdout);
        if (response.stderr) await output.onStderr(response.stderr);
        exitCode = response.exitCode ?? exitCode;
      }
    signal.throwIfAborted();
    return exitCode;
  }

  /** Discovery and the other documents have no gRPC method, so this is a plain GET. */
  raw(path: string): Promise<unknown> {
    return this.#deadlines.run(async (signal) => {
      const response = await this.#options.send({ method: "GET", path, signal });
      const text = await response.text();
      const isJson = response.headers.get("content-type")?.includes("json");
      return isJson ? deepFreeze(roundIntegers(jsonSerializer.decodeObject(text).value)) : text;
    });
  }

  #call<T>(method: Method<T>, request: object): Promise<T> {
    return this.#withRetries((signal) => this.#calls.unary(method, request, signal));
  }

  #withRetries<T>(call: (signal: AbortSignal) => Promise<T>): Promise<T> {
    return this.#deadlines.run(async (signal) => {
      for (let attempt = 0; ; attempt++) {
        try {
          return await call(signal);
        } catch (error) {
          this.#reportUnauthorized(error);
          await waitOrThrow(error, attempt, signal);
        }
      }
    });
  }

  #reportUnauthorized(error: unknown): void {
    if (error instanceof StatusError && error.code === 401) this.#options.onUnauthorized?.();
  }

  #writeFields(target: Target, options: WriteOptions = {}) {
    return {
      ...locationOf(target),
      fieldManager: options.fieldManager ?? this.#options.fieldManager,
      dryRun: options.dryRun,
      fieldValidation: options.fieldValidation,
    };
  }

  #encode(target: NamedTarget, change: unknown): Promise<string> {
    return encodeWithStoredIntegers(
      change,
      async () => (await this.#call(methods.get, { ...locationOf(target), subresource: "" })).json,
    );
  }

  #objectOf<T>(encoded: EncodedObject): T {
    const { value, hasLongIntegers } = jsonSerializer.decodeObject(encoded.json);
    // The JSON of a list's items has no kind or apiVersion.
    const object = value as KubeObject;
    object.kind ??= encoded.kind;
    object.apiVersion ??= encoded.apiVersion;
    const { convertBigInts = roundIntegers } = this.#options;
    return deepFreeze((hasLongIntegers ? convertBigInts(object) : object) as T);
  }
}

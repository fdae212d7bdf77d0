// Clients that read, write and watch a few objects through every API server, and record the history
// for a linearizability check. All run in one process, so a counter is an exact clock.
import type { KubeObject } from "../../src/api/object.ts";
import { StatusError } from "../../src/api/status.ts";
import type { Fetch } from "../../src/client/dial-options.ts";
import type { StoreClient } from "../../src/client/etcd/store-client.ts";
import type { RestConfig } from "../../src/client/http.ts";
import { HttpTransport } from "../../src/client/http.ts";
import type { Target } from "../../src/client/transport.ts";
import type { FetchOptions } from "../../src/platform/http/request.ts";
import {
  assertLinearizable,
  type Operation,
  type Value,
} from "../../src/store/testing/linearizability.ts";
import {
  assertNoViolations,
  type Change,
  checkRevisions,
  checkWatch,
  type Delivery,
  type Read,
  type Write,
} from "../../src/store/testing/revisions.ts";
import { until } from "../e2e/support/cluster.ts";
import { type Snapshot, StoreHistory } from "./store-history.ts";

/** What the clients write: objects of one resource, each with one value. */
export interface Registers {
  target: Target & { namespace: string };
  apiVersion: string;
  kind: string;
  /** The top-level field that holds the value. */
  field: "data" | "spec";
}

/** Excludes other objects of the same kind. */
const registerSelector = { labelSelector: "soak=register" };

type Register = KubeObject & { data?: { value: string }; spec?: { value: string } };

/** Milliseconds. */
const TIMEOUT = 5000;
/** Milliseconds between two calls. */
const CALL_INTERVAL = 30;
const KEYS = 4;
const NAME_PREFIX = "register-";
/** Actions to choose from at random. Repeats give more weight. */
const actions = [
  "get",
  "get",
  "create",
  "patch",
  "patch",
  "replace",
  "replace",
  "delete",
  "list",
] as const;

const show = (values: ReadonlyMap<string, string>) =>
  [...values]
    .map((pair) => pair.join("="))
    .sort()
    .join(" ");

/**
 * Fetches without Retry-After, so that the client does not retry and hide the outcome of the first
 * attempt.
 */
async function fetchWithoutRetry(url: string, init: FetchOptions, send: Fetch): Promise<Response> {
  const response = await send(url, init);
  if (!response.headers.has("retry-after")) return response;
  const headers = new Headers(response.headers);
  headers.delete("retry-after");
  return new Response(response.body, { status: response.status, headers });
}

export class Clients implements AsyncDisposable {
  readonly #registers: Registers;
  readonly #operations: Operation[] = [];
  readonly #writes: Write[] = [];
  readonly #reads: Read[] = [];
  readonly #pick: (n: number) => number;
  readonly #transports: HttpTransport[];
  readonly #watches: ResumingWatch[];
  readonly #history: StoreHistory<Register>;
  readonly #running: Promise<void>[];
  #clock = 0;
  #values = 0;
  #stopped = false;
  /** The first invalid response. */
  #failure: unknown;
  /** The number of calls with an unknown outcome. */
  unanswered = 0;

  /** Starts one client and one watch per server. No registers may exist yet. */
  constructor(
    servers: readonly RestConfig[],
    store: StoreClient,
    registers: Registers,
    pick: (n: number) => number,
  ) {
    this.#registers = registers;
    const { group, resource, namespace } = registers.target;
    const directory = ["/registry", ...(group ? [group] : []), resource, namespace].join("/");
    this.#history = new StoreHistory<Register>(store, directory, NAME_PREFIX, (object) =>
      this.#valueOf(object),
    );
    this.#pick = pick;
    this.#transports = servers.map(
      (s) => new HttpTransport(s, { timeout: TIMEOUT, fetch: fetchWithoutRetry }),
    );
    this.#watches = this.#transports.map((t) => new ResumingWatch(t, registers));
    this.#running = this.#transports.map((t, i) =>
      this.#run(i, t).catch((error) => {
        this.#failure ??= error;
      }),
    );
  }

  /** Writes that were acknowledged. */
  get acknowledged(): number {
    return this.#writes.filter((w) => w.return !== Number.POSITIVE_INFINITY).length;
  }

  /** Waits for this many more acknowledged writes. */
  async progress(writes: number): Promise<void> {
    const goal = this.acknowledged + writes;
    const done = () => this.#failure !== undefined || this.acknowledged >= goal;
    await until(`${writes} more writes of ${this.#registers.kind}`, done);
    if (this.#failure) throw this.#failure;
  }

  /**
   * Stops the clients. Throws unless the history is linearizable, every watch saw all of it, and
   * every server and store member has the final state.
   */
  async verify(members: readonly StoreClient[]): Promise<void> {
    this.#stopped = true;
    await Promise.all(this.#running);
    if (this.#failure) throw this.#failure;
    const last = await until("a last write", () =>
      this.create(-1, this.#transports[0]!, `${NAME_PREFIX}end`),
    );
    await Promise.all([this.#history, ...this.#watches].map((w) => w.reached(last)));
    const history = this.#history.changes;
    const { kind } = this.#registers;
    for (const [i, w] of this.#watches.entries())
      for (const span of w.spans(last))
        assertNoViolations(`watch ${i} of ${kind}`, checkWatch(history, span));
    assertNoViolations(
      `what clients were told of ${kind}`,
      checkRevisions(history, this.#writes, this.#reads),
    );
    assertLinearizable(resolveUnknownWrites(this.#operations, history, this.#writes));
    const written = new Map<string, string>();
    for (const { key, value } of history) {
      if (value === null) written.delete(key);
      else written.set(key, value);
    }
    const readers: [who: string, read: () => Promise<Snapshot>][] = [
      ...this.#transports.map(
        (api, i) =>
          [`server ${i}`, () => this.#listValues(api)] as [string, () => Promise<Snapshot>],
      ),
      ...members.map(
        (m, i) =>
          [`member ${i} of the store`, () => this.#history.at(m)] as [
            string,
            () => Promise<Snapshot>,
          ],
      ),
    ];
    for (const [who, read] of readers) {
      const { values } = await until(`${who} to reach ${last}`, async () => {
        const seen = await read();
        return seen.revision >= last && seen;
      });
      if (show(values) !== show(written))
        throw new Error(`${who} has ${show(values)}; written was ${show(written)}`);
    }
  }

  async #listValues(api: HttpTransport): Promise<Snapshot> {
    const { metadata, items } = await api.list<Register>(this.#registers.target, registerSelector);
    return {
      revision: Number(metadata.resourceVersion),
      values: new Map(items.map((o) => [o.metadata.name!, this.#valueOf(o)])),
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopped = true;
    for (const t of this.#transports) t.close();
    await Promise.all([
      ...this.#running,
      ...this.#watches.map((w) => w.stop()),
      this.#history.close(),
    ]);
  }

  async #run(client: number, api: HttpTransport): Promise<void> {
    /** The last seen version of each object. */
    const known = new Map<string, Register>();
    await Promise.all(this.#watches.map((w) => w.started));
    while (!this.#stopped) {
      const key = `${NAME_PREFIX}${this.#pick(KEYS)}`;
      const act = actions[this.#pick(actions.length)]!;
      await this[act](client, api, key, known);
      await Bun.sleep(CALL_INTERVAL);
    }
  }

  #target(name: string) {
    return { ...this.#registers.target, name };
  }

  #object(name: string, value: string, resourceVersion?: string): object {
    const { apiVersion, kind, field } = this.#registers;
    return {
      apiVersion,
      kind,
      metadata: { name, resourceVersion, labels: { soak: "register" } },
      [field]: { value },
    };
  }

  #valueOf(object: Register): string {
    return object[this.#registers.field]!.value;
  }

  #uniqueValue(): string {
    return `v${++this.#values}`;
  }

  /**
   * Makes a call. The response is the status code for a 4xx error, and undefined if the outcome is
   * unknown.
   */
  async #call<T>(
    send: () => Promise<T>,
  ): Promise<{ response: T | number | undefined; call: number; return: number }> {
    const call = ++this.#clock;
    try {
      const response = await send();
      return { response, call, return: ++this.#clock };
    } catch (error) {
      const code = error instanceof StatusError ? error.code : 500;
      if (code < 500) return { response: code, call, return: ++this.#clock };
      this.unanswered++;
      return { response: undefined, call, return: Number.POSITIVE_INFINITY };
    }
  }

  private async get(
    client: number,
    api: HttpTransport,
    key: string,
    known: Map<string, Register>,
  ): Promise<void> {
    const { response: answer, ...span } = await this.#call(() =>
      api.get<Register>(this.#target(key)),
    );
    if (answer === undefined || answer === 429) return;
    if (typeof answer === "object") known.set(key, answer);
    else known.delete(key);
    this.#operations.push({ client, key, ...span, type: "get", value: this.#readValue(answer) });
  }

  /** Returns the value that was read, or null for a 404. */
  #readValue(response: Register | number): Value {
    if (typeof response === "object") return this.#valueOf(response);
    if (response === 404) return null;
    throw new Error(`a read was refused with ${response}`);
  }

  /** Returns the revision, if the object was created. */
  private async create(
    client: number,
    api: HttpTransport,
    key: string,
    known?: Map<string, Register>,
  ): Promise<number | undefined> {
    const value = this.#uniqueValue();
    const { target } = this.#registers;
    const { response: answer, ...span } = await this.#call(() =>
      api.create<Register>(target, this.#object(key, value)),
    );
    if (answer === 429) return undefined;
    if (typeof answer === "number" && answer !== 409)
      throw new Error(`a creation was refused with ${answer}`);
    const succeeded = answer === undefined ? undefined : typeof answer === "object";
    this.#operations.push({ client, key, ...span, type: "cas", expect: null, value, succeeded });
    return this.#recordWrite(client, key, value, answer, span, known);
  }

  /** An unconditional write: the API server retries patches on conflict. */
  private async patch(
    client: number,
    api: HttpTransport,
    key: string,
    known: Map<string, Register>,
  ): Promise<void> {
    const value = this.#uniqueValue();
    const patch = { [this.#registers.field]: { value } };
    const { response: answer, ...span } = await this.#call(() =>
      api.patch<Register>(this.#target(key), "merge", patch),
    );
    // Throttled, or too many conflicts.
    if (answer === 429 || answer === 409) return;
    if (typeof answer === "number")
      this.#operations.push({ client, key, ...span, type: "get", value: this.#readValue(answer) });
    else this.#operations.push({ client, key, ...span, type: "put", value });
    this.#recordWrite(client, key, value, answer, span, known);
  }

  /** A compare-and-swap against the last seen version. */
  private async replace(
    client: number,
    api: HttpTransport,
    key: string,
    known: Map<string, Register>,
  ): Promise<void> {
    const before = known.get(key);
    if (!before) return;
    const value = this.#uniqueValue();
    const object = this.#object(key, value, before.metadata.resourceVersion);
    const { response: answer, ...span } = await this.#call(() =>
      api.update<Register>(this.#target(key), object),
    );
    if (answer === 429) return;
    if (typeof answer === "number" && answer !== 409 && answer !== 404)
      throw new Error(`an update was refused with ${answer}`);
    if (answer === 404) this.#operations.push({ client, key, ...span, type: "get", value: null });
    else {
      const succeeded = answer === undefined ? undefined : typeof answer === "object";
      this.#operations.push({
        client,
        key,
        ...span,
        type: "cas",
        expect: this.#valueOf(before),
        value,
        succeeded,
      });
    }
    this.#recordWrite(client, key, value, answer, span, known);
  }

  #recordWrite(
    client: number,
    key: string,
    value: string,
    response: Register | number | undefined,
    span: { call: number; return: number },
    known?: Map<string, Register>,
  ): number | undefined {
    if (typeof response === "number") {
      known?.delete(key);
      return undefined;
    }
    if (response) known?.set(key, response);
    const revision = response && Number(response.metadata.resourceVersion);
    this.#writes.push({ client, ...span, changes: [{ key, value }], revision });
    return revision;
  }

  private async delete(client: number, api: HttpTransport, key: string): Promise<void> {
    const { response: answer, ...span } = await this.#call(() => api.delete(this.#target(key)));
    if (answer === 429 || answer === 409) return;
    if (typeof answer === "number" && answer !== 404)
      throw new Error(`a deletion was refused with ${answer}`);
    this.#operations.push({
      client,
      key,
      ...span,
      type: "delete",
      deleted: answer === undefined ? undefined : answer !== 404,
    });
    // A delete response has no revision, so it may match any deletion in the history.
    if (answer !== 404)
      this.#writes.push({
        client,
        call: 0,
        return: Number.POSITIVE_INFINITY,
        changes: [{ key, value: null }],
      });
  }

  private async list(client: number, api: HttpTransport): Promise<void> {
    const { response: answer, ...span } = await this.#call(() =>
      api.list<Register>(this.#registers.target, registerSelector),
    );
    if (answer === undefined || answer === 429) return;
    if (typeof answer === "number") throw new Error(`a list was refused with ${answer}`);
    const found = answer.items.map((o) => ({
      key: o.metadata.name!,
      value: this.#valueOf(o),
      modRevision: Number(o.metadata.resourceVersion),
    }));
    this.#reads.push({
      client,
      ...span,
      includes: () => true,
      found,
      revision: Number(answer.metadata.resourceVersion),
    });
  }
}

/**
 * Resolves writes with an unknown outcome from the store's history, because an hour's worth of them
 * makes the search too large. A write that is not in the history never happened. Any other finished
 * before every later write returned.
 */
function resolveUnknownWrites(
  operations: readonly Operation[],
  history: readonly Change[],
  writes: readonly Write[],
): Operation[] {
  const revisions = new Map(history.map(({ value, revision }) => [value, revision]));
  return operations.flatMap((o): Operation[] => {
    if (o.return !== Number.POSITIVE_INFINITY || o.type === "delete") return [o];
    const revision = revisions.get(o.value);
    if (revision === undefined) return [];
    const latest = writes.reduce(
      (soonest, w) => ((w.revision ?? 0) > revision ? Math.min(soonest, w.return) : soonest),
      o.return,
    );
    return [
      o.type === "cas" ? { ...o, return: latest, succeeded: true } : { ...o, return: latest },
    ];
  });
}

/** A watch that reconnects and resumes from its last revision. */
class ResumingWatch {
  /** The events received after each list. */
  readonly #spans: { start: number; deliveries: Delivery[] }[] = [];
  readonly #api: HttpTransport;
  readonly #registers: Registers;
  readonly #stop = new AbortController();
  readonly #started = Promise.withResolvers<void>();
  readonly #run: Promise<void>;
  #last = 0;
  /** Set initially, and when the next revision was compacted. */
  #needsList = true;

  constructor(api: HttpTransport, registers: Registers) {
    this.#api = api;
    this.#registers = registers;
    this.#run = this.#watch();
  }

  /** Resolves after the initial list. */
  get started(): Promise<void> {
    return this.#started.promise;
  }

  /**
   * Returns the revision ranges that the watch must have seen completely. Compaction leaves gaps
   * between them.
   */
  spans(through: number) {
    return this.#spans.map(({ start, deliveries }, i) => {
      const end =
        i === this.#spans.length - 1 ? through : (deliveries.at(-1)?.revision ?? start - 1);
      return { start, includes: () => true, deliveries, through: end };
    });
  }

  reached(revision: number): Promise<true> {
    return until(
      `a watch of ${this.#registers.kind} to reach ${revision}`,
      () => this.#last >= revision,
    );
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await this.#run;
  }

  async #watch(): Promise<void> {
    while (!this.#stop.signal.aborted) {
      try {
        if (this.#needsList) await this.#relist();
        await this.#follow();
      } catch (error) {
        this.#needsList ||= error instanceof StatusError && error.code === 410;
        await Bun.sleep(50);
      }
    }
    this.#started.resolve();
  }

  async #relist(): Promise<void> {
    const { metadata } = await this.#api.list(this.#registers.target, registerSelector);
    this.#last = Number(metadata.resourceVersion);
    this.#spans.push({ start: this.#last + 1, deliveries: [] });
    this.#needsList = false;
    this.#started.resolve();
  }

  async #follow(): Promise<void> {
    const { target, field } = this.#registers;
    for await (const { type, object } of this.#api.watch<Register>(
      target,
      { ...registerSelector, resourceVersion: `${this.#last}` },
      this.#stop.signal,
    )) {
      const revision = Number(object.metadata.resourceVersion);
      const value = type === "DELETED" ? null : (object as Register)[field]!.value;
      this.#spans
        .at(-1)!
        .deliveries.push({ revision, changes: [{ key: object.metadata.name!, value, revision }] });
      this.#last = revision;
    }
  }
}

// Clients that read and write a few objects through every apiserver, and watch
// them. They write down what they asked and what they were told, and in which
// order: all are in one process, so a counter is an exact clock.
import type { KubeObject } from "../../src/api/object.ts";
import { StatusError } from "../../src/api/status.ts";
import type { StoreClient } from "../../src/client/etcd.ts";
import type { RestConfig } from "../../src/client/http.ts";
import { HttpTransport } from "../../src/client/http.ts";
import type { Target } from "../../src/client/transport.ts";
import { fetchWith } from "../../src/platform/runtime/direct-fetch.ts";
import { assertLinearizable, type Operation, type Value } from "../../src/store/testing/linearizability.ts";
import {
  assertNone,
  type Change,
  checkRevisions,
  checkWatch,
  type Delivery,
  type Read,
  type Write,
} from "../../src/store/testing/revisions.ts";
import { until } from "../e2e/support/cluster.ts";
import { type Present, StoreHistory } from "./store-history.ts";

/** What the clients write: objects of one resource, each with one value. */
export interface Registers {
  target: Target & { namespace: string };
  apiVersion: string;
  kind: string;
  /** The field that has the value, below the object's own: "data" of a ConfigMap, "spec" of most others. */
  field: "data" | "spec";
}

/** Others write objects of the same kinds. */
const ours = { labelSelector: "soak=register" };

type Register = KubeObject & { data?: { value: string }; spec?: { value: string } };

/** Milliseconds that a client waits for an answer. */
const TIMEOUT = 5000;
/** Milliseconds that it rests between two calls. */
const REST = 30;
const KEYS = 4;
/** How the objects' names begin. */
const NAMES = "register-";
/** What a client does next, the frequent ones several times. */
const actions = ["get", "get", "create", "patch", "patch", "replace", "replace", "delete", "list"] as const;

const show = (values: ReadonlyMap<string, string>) =>
  [...values]
    .map((pair) => pair.join("="))
    .sort()
    .join(" ");

/** A server's "try again" is an answer like any other: what became of the first try is what we want to know. */
async function once(url: string, init: RequestInit): Promise<Response> {
  const response = await fetchWith(url, init);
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
  readonly #watches: Follower[];
  readonly #truth: StoreHistory<Register>;
  readonly #running: Promise<void>[];
  #clock = 0;
  #values = 0;
  #stopped = false;
  /** An answer that no server may give. */
  #failure: unknown;
  /** Calls that nobody knows the outcome of. */
  unanswered = 0;

  /** One client and one watch at each of these servers. The resource must have no objects of theirs. */
  constructor(servers: readonly RestConfig[], store: StoreClient, registers: Registers, pick: (n: number) => number) {
    this.#registers = registers;
    const { group, resource, namespace } = registers.target;
    const folder = ["/registry", ...(group ? [group] : []), resource, namespace].join("/");
    this.#truth = new StoreHistory<Register>(store, folder, NAMES, (object) => this.#valueOf(object));
    this.#pick = pick;
    this.#transports = servers.map((s) => new HttpTransport(s, { timeout: TIMEOUT, fetch: once }));
    this.#watches = this.#transports.map((t) => new Follower(t, registers));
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

  /** Resolves once this many more were. */
  async progress(writes: number, milliseconds = 60_000): Promise<void> {
    const goal = this.acknowledged + writes;
    const done = () => this.#failure !== undefined || this.acknowledged >= goal;
    await until(`${writes} more writes of ${this.#registers.kind}`, done, milliseconds);
    if (this.#failure) throw this.#failure;
  }

  /**
   * Ends the clients. Throws an Error unless all that they were told is one history,
   * every watch saw it whole, and every server and member has what came of it.
   */
  async judge(members: readonly StoreClient[]): Promise<void> {
    this.#stopped = true;
    await Promise.all(this.#running);
    if (this.#failure) throw this.#failure;
    const last = await until("a last write", () => this.create(-1, this.#transports[0]!, `${NAMES}end`), 60_000);
    await Promise.all([this.#truth, ...this.#watches].map((w) => w.reached(last)));
    const history = this.#truth.changes;
    const { kind } = this.#registers;
    for (const [i, w] of this.#watches.entries())
      for (const span of w.spans(last)) assertNone(`watch ${i} of ${kind}`, checkWatch(history, span));
    assertNone(`what clients were told of ${kind}`, checkRevisions(history, this.#writes, this.#reads));
    assertLinearizable(settled(this.#operations, history, this.#writes));
    const written = new Map<string, string>();
    for (const { key, value } of history) {
      if (value === null) written.delete(key);
      else written.set(key, value);
    }
    const readers: [who: string, read: () => Promise<Present>][] = [
      ...this.#transports.map((api, i) => [`server ${i}`, () => this.#listed(api)] as [string, () => Promise<Present>]),
      ...members.map((m, i) => [`member ${i} of the store`, () => this.#truth.at(m)] as [string, () => Promise<Present>]),
    ];
    for (const [who, read] of readers) {
      const { values } = await until(`${who} to reach ${last}`, async () => {
        const seen = await read();
        return seen.revision >= last && seen;
      });
      if (show(values) !== show(written)) throw new Error(`${who} has ${show(values)}; written was ${show(written)}`);
    }
  }

  async #listed(api: HttpTransport): Promise<Present> {
    const { metadata, items } = await api.list<Register>(this.#registers.target, ours);
    return { revision: Number(metadata.resourceVersion), values: new Map(items.map((o) => [o.metadata.name!, this.#valueOf(o)])) };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopped = true;
    for (const t of this.#transports) t.close();
    await Promise.all([...this.#running, ...this.#watches.map((w) => w.stop()), this.#truth.close()]);
  }

  async #run(client: number, api: HttpTransport): Promise<void> {
    /** What it last knew of each object. */
    const known = new Map<string, Register>();
    await Promise.all(this.#watches.map((w) => w.begun));
    while (!this.#stopped) {
      const key = `${NAMES}${this.#pick(KEYS)}`;
      const act = actions[this.#pick(actions.length)]!;
      await this[act](client, api, key, known);
      await Bun.sleep(REST);
    }
  }

  #target(name: string) {
    return { ...this.#registers.target, name };
  }

  #object(name: string, value: string, resourceVersion?: string): object {
    const { apiVersion, kind, field } = this.#registers;
    return { apiVersion, kind, metadata: { name, resourceVersion, labels: { soak: "register" } }, [field]: { value } };
  }

  #valueOf(object: Register): string {
    return object[this.#registers.field]!.value;
  }

  /** A value that no other write has. */
  #value(): string {
    return `v${++this.#values}`;
  }

  /** Makes a call. The answer is a refusal's code where the server refused, and undefined where nobody knows what became of it. */
  async #call<T>(make: () => Promise<T>): Promise<{ answer: T | number | undefined; call: number; return: number }> {
    const call = ++this.#clock;
    try {
      const answer = await make();
      return { answer, call, return: ++this.#clock };
    } catch (error) {
      const code = error instanceof StatusError ? error.code : 500;
      if (code < 500) return { answer: code, call, return: ++this.#clock };
      this.unanswered++;
      return { answer: undefined, call, return: Number.POSITIVE_INFINITY };
    }
  }

  private async get(client: number, api: HttpTransport, key: string, known: Map<string, Register>): Promise<void> {
    const { answer, ...span } = await this.#call(() => api.get<Register>(this.#target(key)));
    if (answer === undefined || answer === 429) return;
    if (typeof answer === "object") known.set(key, answer);
    else known.delete(key);
    this.#operations.push({ client, key, ...span, type: "get", value: this.#found(answer) });
  }

  /** What a read found: nothing where it was refused with 404. */
  #found(answer: Register | number): Value {
    if (typeof answer === "object") return this.#valueOf(answer);
    if (answer === 404) return null;
    throw new Error(`a read was refused with ${answer}`);
  }

  /** Tells the revision, if it was created. */
  private async create(client: number, api: HttpTransport, key: string, known?: Map<string, Register>): Promise<number | undefined> {
    const value = this.#value();
    const { target } = this.#registers;
    const { answer, ...span } = await this.#call(() => api.create<Register>(target, this.#object(key, value)));
    if (answer === 429) return undefined;
    if (typeof answer === "number" && answer !== 409) throw new Error(`a creation was refused with ${answer}`);
    const succeeded = answer === undefined ? undefined : typeof answer === "object";
    this.#operations.push({ client, key, ...span, type: "cas", expect: null, value, succeeded });
    return this.#wrote(client, key, value, answer, span, known);
  }

  /** Tries again within the apiserver until nobody else wrote meanwhile, so it always happens. */
  private async patch(client: number, api: HttpTransport, key: string, known: Map<string, Register>): Promise<void> {
    const value = this.#value();
    const patch = { [this.#registers.field]: { value } };
    const { answer, ...span } = await this.#call(() => api.patch<Register>(this.#target(key), "merge", patch));
    // Many others wrote meanwhile.
    if (answer === 429 || answer === 409) return;
    if (typeof answer === "number") this.#operations.push({ client, key, ...span, type: "get", value: this.#found(answer) });
    else this.#operations.push({ client, key, ...span, type: "put", value });
    this.#wrote(client, key, value, answer, span, known);
  }

  /** Writes if the object is still as this client knows it. */
  private async replace(client: number, api: HttpTransport, key: string, known: Map<string, Register>): Promise<void> {
    const before = known.get(key);
    if (!before) return;
    const value = this.#value();
    const object = this.#object(key, value, before.metadata.resourceVersion);
    const { answer, ...span } = await this.#call(() => api.update<Register>(this.#target(key), object));
    if (answer === 429) return;
    if (typeof answer === "number" && answer !== 409 && answer !== 404) throw new Error(`an update was refused with ${answer}`);
    if (answer === 404) this.#operations.push({ client, key, ...span, type: "get", value: null });
    else {
      const succeeded = answer === undefined ? undefined : typeof answer === "object";
      this.#operations.push({ client, key, ...span, type: "cas", expect: this.#valueOf(before), value, succeeded });
    }
    this.#wrote(client, key, value, answer, span, known);
  }

  #wrote(
    client: number,
    key: string,
    value: string,
    answer: Register | number | undefined,
    span: { call: number; return: number },
    known?: Map<string, Register>,
  ): number | undefined {
    if (typeof answer === "number") {
      known?.delete(key);
      return undefined;
    }
    if (answer) known?.set(key, answer);
    const revision = answer && Number(answer.metadata.resourceVersion);
    this.#writes.push({ client, ...span, changes: [{ key, value }], revision });
    return revision;
  }

  private async delete(client: number, api: HttpTransport, key: string): Promise<void> {
    const { answer, ...span } = await this.#call(() => api.delete(this.#target(key)));
    if (answer === 429 || answer === 409) return;
    if (typeof answer === "number" && answer !== 404) throw new Error(`a deletion was refused with ${answer}`);
    this.#operations.push({ client, key, ...span, type: "delete", deleted: answer === undefined ? undefined : answer !== 404 });
    // No answer tells a deletion's revision, so it is any that nobody else made.
    if (answer !== 404) this.#writes.push({ client, call: 0, return: Number.POSITIVE_INFINITY, changes: [{ key, value: null }] });
  }

  private async list(client: number, api: HttpTransport): Promise<void> {
    const { answer, ...span } = await this.#call(() => api.list<Register>(this.#registers.target, ours));
    if (answer === undefined || answer === 429) return;
    if (typeof answer === "number") throw new Error(`a list was refused with ${answer}`);
    const found = answer.items.map((o) => ({
      key: o.metadata.name!,
      value: this.#valueOf(o),
      modRevision: Number(o.metadata.resourceVersion),
    }));
    this.#reads.push({ client, ...span, includes: () => true, found, revision: Number(answer.metadata.resourceVersion) });
  }
}

/**
 * The operations, with what the history tells of puts that got no answer. Left open, an hour's worth of them makes the search too large.
 * One that is not in the history never happened. One that is, happened before the answer to any later write.
 */
function settled(operations: readonly Operation[], history: readonly Change[], writes: readonly Write[]): Operation[] {
  const revisions = new Map(history.map(({ value, revision }) => [value, revision]));
  return operations.flatMap((o): Operation[] => {
    if (o.return !== Number.POSITIVE_INFINITY || o.type === "delete") return [o];
    const revision = revisions.get(o.value);
    if (revision === undefined) return [];
    const latest = writes.reduce((soonest, w) => ((w.revision ?? 0) > revision ? Math.min(soonest, w.return) : soonest), o.return);
    return [o.type === "cas" ? { ...o, return: latest, succeeded: true } : { ...o, return: latest }];
  });
}

/** A watch that goes on after every end, at the revision it came to. */
class Follower {
  /** What came, from each revision that it had to begin at. */
  readonly #spans: { start: number; deliveries: Delivery[] }[] = [];
  readonly #api: HttpTransport;
  readonly #registers: Registers;
  readonly #stop = new AbortController();
  readonly #begun = Promise.withResolvers<void>();
  readonly #run: Promise<void>;
  #last = 0;
  /** What it wanted next is compacted. */
  #lost = true;

  constructor(api: HttpTransport, registers: Registers) {
    this.#api = api;
    this.#registers = registers;
    this.#run = this.#watch();
  }

  /** Settles once it knows from where on it watches. */
  get begun(): Promise<void> {
    return this.#begun.promise;
  }

  /** What it has to have seen: all from where it began to the end, but for what was compacted before it came there. */
  spans(through: number) {
    return this.#spans.map(({ start, deliveries }, i) => {
      const end = i === this.#spans.length - 1 ? through : (deliveries.at(-1)?.revision ?? start - 1);
      return { start, includes: () => true, deliveries, through: end };
    });
  }

  reached(revision: number): Promise<true> {
    return until(`a watch of ${this.#registers.kind} to reach ${revision}`, () => this.#last >= revision, 60_000);
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await this.#run;
  }

  async #watch(): Promise<void> {
    while (!this.#stop.signal.aborted) {
      try {
        if (this.#lost) await this.#begin();
        await this.#follow();
      } catch (error) {
        this.#lost ||= error instanceof StatusError && error.code === 410;
        await Bun.sleep(50);
      }
    }
    this.#begun.resolve();
  }

  async #begin(): Promise<void> {
    const { metadata } = await this.#api.list(this.#registers.target, ours);
    this.#last = Number(metadata.resourceVersion);
    this.#spans.push({ start: this.#last + 1, deliveries: [] });
    this.#lost = false;
    this.#begun.resolve();
  }

  async #follow(): Promise<void> {
    const { target, field } = this.#registers;
    for await (const { type, object } of this.#api.watch<Register>(
      target,
      { ...ours, resourceVersion: `${this.#last}` },
      this.#stop.signal,
    )) {
      const revision = Number(object.metadata.resourceVersion);
      const value = type === "DELETED" ? null : (object as Register)[field]!.value;
      this.#spans.at(-1)!.deliveries.push({ revision, changes: [{ key: object.metadata.name!, value, revision }] });
      this.#last = revision;
    }
  }
}

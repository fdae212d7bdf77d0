// Programs that are asked over HTTP where a pod may and should go
// (k8s.io/kube-scheduler/extender/v1).
import { readFileSync } from "node:fs";
import { parseDuration } from "../../api/codec/time.ts";
import type * as core from "../../api/gen/core/v1.ts";
import { trusting } from "../../platform/crypto/trust.ts";
import { directFetch } from "../../platform/runtime/direct-fetch.ts";
import type { ExtenderConfig } from "../config/types.ts";

/** Extenders give 0 to 10, and plugins 0 to 100. */
const SCALE = 10;

/** Who would leave a node. */
export interface Victims {
  pods: readonly core.Pod[];
  violations: number;
}

/** What an extender answers of nodes, by name. */
export interface Filtered {
  left: ReadonlySet<string>;
  refused: ReadonlyMap<string, { reason: string; resolvable: boolean }>;
}

interface Answer {
  nodes?: { items?: core.Node[] };
  nodenames?: string[];
  failednodes?: Record<string, string>;
  failedandunresolvablenodes?: Record<string, string>;
  error?: string;
}

/** Programs in Go read and write field names in any case. */
const lowered = (answer: object | null): Record<string, unknown> =>
  Object.fromEntries(Object.entries(answer ?? {}).map(([name, value]) => [name.toLowerCase(), value]));

function tlsOf({ enableHTTPS, tlsConfig: t = {} }: ExtenderConfig) {
  const read = (file: string | undefined, data: string | undefined) =>
    data ? Buffer.from(data, "base64").toString() : file ? readFileSync(file, "utf8") : undefined;
  const [ca, cert, key] = [read(t.caFile, t.caData), read(t.certFile, t.certData), read(t.keyFile, t.keyData)];
  return {
    ...(cert && key ? { cert, key } : {}),
    ...(t.serverName ? { serverName: t.serverName } : {}),
    // As upstream has it: without an authority, whoever answers is believed.
    ...trusting(ca, t.insecure || (enableHTTPS && !ca)),
  };
}

export class Extender {
  readonly #config: ExtenderConfig;
  readonly #timeout: number;
  readonly #tls: ReturnType<typeof tlsOf>;
  readonly #managed: ReadonlySet<string>;

  constructor(config: ExtenderConfig) {
    this.#config = config;
    this.#timeout = parseDuration(config.httpTimeout || "5s") / 1e6 || 5000;
    this.#tls = tlsOf(config);
    this.#managed = new Set((config.managedResources ?? []).map((r) => r.name));
  }

  get name(): string {
    return this.#config.urlPrefix;
  }
  /** Pods get their nodes without it when it does not answer. */
  get ignorable(): boolean {
    return this.#config.ignorable ?? false;
  }
  get preempts(): boolean {
    return !!this.#config.preemptVerb;
  }
  get binds(): boolean {
    return !!this.#config.bindVerb;
  }

  /** Whether it is to be asked: always, or for pods that use a resource which it manages. */
  isInterested({ spec }: core.Pod): boolean {
    if (this.#managed.size === 0) return true;
    return [...(spec.initContainers ?? []), ...spec.containers].some(({ resources }) =>
      [resources?.requests, resources?.limits].some((list) => Object.keys(list ?? {}).some((name) => this.#managed.has(name))),
    );
  }

  async filter(pod: core.Pod, nodes: readonly core.Node[]): Promise<Filtered> {
    const all = new Set(nodes.map((n) => n.metadata.name!));
    const verb = this.#config.filterVerb;
    if (!verb) return { left: all, refused: new Map() };
    const answer = lowered(await this.#ask(verb, { Pod: pod, ...this.#nodes(nodes) })) as Answer;
    if (answer.error) throw new Error(answer.error);
    const names = answer.nodenames ?? answer.nodes?.items?.map((n) => n.metadata.name!) ?? [];
    const unknown = names.find((name) => !all.has(name));
    if (unknown !== undefined)
      throw new Error(
        `extender ${JSON.stringify(this.name)} claims a filtered node ${JSON.stringify(unknown)} which is not found in the input node list`,
      );
    const reasons = (of: Record<string, string> | undefined, resolvable: boolean) =>
      Object.entries(of ?? {}).map(([name, reason]) => [name, { reason, resolvable }] as const);
    return {
      left: new Set(names),
      refused: new Map([...reasons(answer.failednodes, true), ...reasons(answer.failedandunresolvablenodes, false)]),
    };
  }

  /** What is added to the nodes' scores, by name. */
  async prioritize(pod: core.Pod, nodes: readonly core.Node[]): Promise<ReadonlyMap<string, number>> {
    const { prioritizeVerb, weight = 1 } = this.#config;
    if (!prioritizeVerb) return new Map();
    const answer = (await this.#ask(prioritizeVerb, { Pod: pod, ...this.#nodes(nodes) })) as object[] | null;
    return new Map(
      (answer ?? []).map((entry) => {
        const { host, score } = lowered(entry) as { host: string; score: number };
        return [host, Math.trunc(score) * weight * SCALE] as const;
      }),
    );
  }

  /** Of nodes where pods would have to leave, those that it agrees to, with the uids of who leaves. */
  async preempt(pod: core.Pod, victims: ReadonlyMap<string, Victims>): Promise<ReadonlyMap<string, readonly string[]>> {
    const ask = (pods: (v: Victims) => object[]) =>
      Object.fromEntries([...victims].map(([node, v]) => [node, { Pods: pods(v), NumPDBViolations: v.violations }]));
    const about = this.#config.nodeCacheCapable
      ? { NodeNameToMetaVictims: ask((v) => v.pods.map((p) => ({ UID: p.metadata.uid }))) }
      : { NodeNameToVictims: ask((v) => [...v.pods]) };
    const answer = lowered(await this.#ask(this.#config.preemptVerb!, { Pod: pod, ...about }));
    return new Map(
      Object.entries((answer.nodenametometavictims ?? {}) as Record<string, object>).map(([node, left]) => {
        const pods = (lowered(left).pods ?? []) as object[];
        return [node, pods.map((p) => String(lowered(p).uid))] as const;
      }),
    );
  }

  async bind({ metadata }: core.Pod, node: string): Promise<void> {
    const { name, namespace, uid } = metadata;
    const answer = lowered(await this.#ask(this.#config.bindVerb!, { PodName: name, PodNamespace: namespace, PodUID: uid, Node: node }));
    if (answer.error) throw new Error(String(answer.error));
  }

  #nodes(nodes: readonly core.Node[]): object {
    return this.#config.nodeCacheCapable ? { NodeNames: nodes.map((n) => n.metadata.name) } : { Nodes: { items: nodes } };
  }

  async #ask(verb: string, body: object): Promise<object | null> {
    const url = `${this.#config.urlPrefix.replace(/\/+$/, "")}/${verb}`;
    const response = await directFetch(url, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(body),
      signal: AbortSignal.timeout(this.#timeout),
      tls: this.#tls,
    });
    if (!response.ok) throw new Error(`failed ${verb} with extender at URL ${url}, code ${response.status}`);
    return (await response.json()) as object | null;
  }
}

// An HTTP scheduler extender (k8s.io/kube-scheduler/extender/v1).

import type { GoType } from "../../api/codec/go-types.ts";
import { decodeReply } from "../../api/codec/reply.ts";
import { parseDuration } from "../../api/codec/time.ts";
import type * as core from "../../api/gen/core/v1.ts";
import { initAndRegularContainers } from "../../api/rules/pods.ts";
import { stringifyJson } from "../../platform/bigint-json.ts";
import { Buffer } from "../../platform/buffer.ts";
import { readFileSync } from "../../platform/file-system.ts";
import { HttpClient } from "../../platform/http/client.ts";
import { tlsTrustOptions } from "../../platform/tls-trust.ts";
import type { ExtenderConfig } from "../config/types.ts";
import {
  bindingResult,
  type ExtenderBindingResult,
  type ExtenderFilterResult,
  type ExtenderPreemptionResult,
  filterResult,
  type HostPriority,
  hostPriorityList,
  preemptionResult,
} from "./results.ts";

/** Scales an extender's score (0 to 10) to the range of a plugin's (0 to 100). */
const SCALE = 10;

/** The pods to preempt on one node. */
export interface Victims {
  pods: readonly core.Pod[];
  violations: number;
}

/** An extender's choice of victims, which can be any pods of the node. */
export interface RevisedVictims {
  uids: readonly string[];
  violations: number;
}

/** The result of an extender's filter, by node name. */
export interface FilterResult {
  feasible: ReadonlySet<string>;
  failed: ReadonlyMap<string, { reason: string; resolvable: boolean }>;
}

function tlsOf({ enableHTTPS, tlsConfig: t = {} }: ExtenderConfig) {
  const read = (file: string | undefined, data: string | undefined) =>
    data ? Buffer.from(data, "base64").toString() : file ? readFileSync(file, "utf8") : undefined;
  const [ca, cert, key] = [
    read(t.caFile, t.caData),
    read(t.certFile, t.certData),
    read(t.keyFile, t.keyData),
  ];
  return {
    ...(cert && key ? { cert, key } : {}),
    ...(t.serverName ? { serverName: t.serverName } : {}),
    // As upstream, enableHTTPS without a CA skips verification.
    ...tlsTrustOptions(ca, t.insecure || (enableHTTPS && !ca)),
  };
}

export class Extender {
  readonly #config: ExtenderConfig;
  readonly #http = new HttpClient();
  readonly #timeout: number;
  readonly #tls: ReturnType<typeof tlsOf>;
  readonly #managed: ReadonlySet<string>;

  constructor(config: ExtenderConfig) {
    this.#config = config;
    this.#timeout = parseDuration(config.httpTimeout || "5s") / 1e6 || 5000;
    this.#tls = tlsOf(config);
    this.#managed = new Set((config.managedResources ?? []).map((r) => r.name));
  }

  close(): void {
    this.#http.close();
  }

  get name(): string {
    return this.#config.urlPrefix;
  }
  /** Whether scheduling continues if the extender fails. */
  get ignorable(): boolean {
    return this.#config.ignorable ?? false;
  }
  get supportsPreemption(): boolean {
    return !!this.#config.preemptVerb;
  }
  get isBinder(): boolean {
    return !!this.#config.bindVerb;
  }

  /** An extender with managedResources is called only for pods that request one of them. */
  isInterested({ spec }: core.Pod): boolean {
    if (this.#managed.size === 0) return true;
    return initAndRegularContainers(spec).some(({ resources }) =>
      [resources?.requests, resources?.limits].some((list) =>
        Object.keys(list ?? {}).some((name) => this.#managed.has(name)),
      ),
    );
  }

  async filter(pod: core.Pod, nodes: readonly core.Node[]): Promise<FilterResult> {
    const all = new Set(nodes.map((n) => n.metadata.name!));
    const verb = this.#config.filterVerb;
    if (!verb) return { feasible: all, failed: new Map() };
    const args = { Pod: pod, ...this.#nodes(nodes) };
    const result = await this.#send<ExtenderFilterResult>(verb, args, filterResult);
    if (result.Error) throw new Error(result.Error);
    const names = result.NodeNames ?? result.Nodes?.items?.map((n) => n.metadata?.name ?? "") ?? [];
    const unknown = names.find((name) => !all.has(name));
    if (unknown !== undefined)
      throw new Error(
        `extender ${JSON.stringify(this.name)} claims a filtered node ${JSON.stringify(unknown)} which is not found in the input node list`,
      );
    const reasons = (of: Record<string, string> | undefined, resolvable: boolean) =>
      Object.entries(of ?? {}).map(([name, reason]) => [name, { reason, resolvable }] as const);
    return {
      feasible: new Set(names),
      failed: new Map([
        ...reasons(result.FailedNodes, true),
        ...reasons(result.FailedAndUnresolvableNodes, false),
      ]),
    };
  }

  /** Returns the amounts to add to the nodes' scores, by node name. */
  async prioritize(
    pod: core.Pod,
    nodes: readonly core.Node[],
  ): Promise<ReadonlyMap<string, number>> {
    const { prioritizeVerb, weight = 1 } = this.#config;
    if (!prioritizeVerb) return new Map();
    const args = { Pod: pod, ...this.#nodes(nodes) };
    const result = await this.#send<HostPriority[]>(prioritizeVerb, args, hostPriorityList);
    return new Map(result.map(({ Host = "", Score = 0 }) => [Host, Score * weight * SCALE]));
  }

  /** Returns the candidate nodes that the extender accepts, each with its victims' UIDs. */
  async preempt(
    pod: core.Pod,
    victims: ReadonlyMap<string, Victims>,
  ): Promise<ReadonlyMap<string, RevisedVictims>> {
    const encode = (pods: (v: Victims) => object[]) =>
      Object.fromEntries(
        [...victims].map(([node, v]) => [node, { Pods: pods(v), NumPDBViolations: v.violations }]),
      );
    const args = this.#config.nodeCacheCapable
      ? { NodeNameToMetaVictims: encode((v) => v.pods.map((p) => ({ UID: p.metadata.uid }))) }
      : { NodeNameToVictims: encode((v) => [...v.pods]) };
    const result = await this.#send<ExtenderPreemptionResult>(
      this.#config.preemptVerb!,
      { Pod: pod, ...args },
      preemptionResult,
    );
    const accepted = Object.entries(result.NodeNameToMetaVictims ?? {});
    return new Map(
      accepted.map(([node, { Pods = [], NumPDBViolations = 0 }]) => [
        node,
        { uids: Pods.map(({ UID = "" }) => UID), violations: Number(NumPDBViolations) },
      ]),
    );
  }

  async bind({ metadata }: core.Pod, node: string): Promise<void> {
    const { name, namespace, uid } = metadata;
    const args = { PodName: name, PodNamespace: namespace, PodUID: uid, Node: node };
    const result = await this.#send<ExtenderBindingResult>(
      this.#config.bindVerb!,
      args,
      bindingResult,
    );
    if (result.Error) throw new Error(result.Error);
  }

  #nodes(nodes: readonly core.Node[]): object {
    return this.#config.nodeCacheCapable
      ? { NodeNames: nodes.map((n) => n.metadata.name) }
      : { Nodes: { items: nodes } };
  }

  async #send<T>(verb: string, body: object, resultType: GoType): Promise<T> {
    const url = `${this.#config.urlPrefix.replace(/\/+$/, "")}/${verb}`;
    const response = await this.#http.fetch(url, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: stringifyJson(body),
      signal: AbortSignal.timeout(this.#timeout),
      tls: this.#tls,
    });
    const text = await response.text();
    if (!response.ok)
      throw new Error(`failed ${verb} with extender at URL ${url}, code ${response.status}`);
    return decodeReply(text, resultType);
  }
}

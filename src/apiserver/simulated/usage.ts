// The CPU and memory usage of containers on simulated nodes, from KWOK's annotations,
// ResourceUsages and ClusterResourceUsages.
import {
  CelError,
  type CompiledExpression,
  CostTracker,
  compileExpression,
  fromUntypedJson,
  PER_CALL_COST_LIMIT,
  types,
} from "../../api/cel/mod.ts";
import { type Functions, globalOverload, memberOverload } from "../../api/cel/model/functions.ts";
import { Timestamp, type Value } from "../../api/cel/model/values.ts";
import type * as core from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { toNumber } from "../../api/quantity.ts";
import { isReady } from "../../api/rules/conditions.ts";
import { type Usage as Amounts, totalOf } from "../../api/rules/machines.ts";
import { longRunningContainers } from "../../api/rules/pods.ts";
import { lacksKubelet } from "../../api/rules/simulated.ts";
import { logger } from "../../platform/log.ts";
import type { Resources } from "../registry/registry.ts";
import { containerStatusOf } from "./logs.ts";

const log = logger("kube-apiserver");

type Resource = "cpu" | "memory";

/**
 * The reported window, in milliseconds. Simulated usage has none, but the autoscaler waits one
 * window after a pod becomes ready.
 */
const WINDOW = 15_000;

/** A usage with the end and the length of its window, in milliseconds. */
type Usage = Amounts & { readonly time: number; readonly window: number };

/** A ResourceUsage or a ClusterResourceUsage. */
interface UsageObject extends KubeObject {
  spec?: {
    selector?: { matchNamespaces?: string[]; matchNames?: string[] };
    usages?: {
      containers?: string[];
      usage?: Partial<Record<Resource, { value?: string | number; expression?: string }>>;
    }[];
  };
}

/** The default usage, as in KWOK's default configuration. */
const defaultUsage: Readonly<Record<Resource, string>> = { cpu: "1m", memory: "1Mi" };

const { doubleType, dynType, intType, stringType, timestampType } = types;
const variables = { pod: dynType, node: dynType, container: dynType };

/** KWOK's functions. Quantities are doubles here. */
function functionsAt(now: number, created: (object: Value) => number): Functions {
  const globalAndMethod = (id: string, argument: types.Type, call: (argument: never) => number) => [
    globalOverload(id, [argument], doubleType, call),
    memberOverload(`${id}_member`, [argument], doubleType, call),
  ];
  const doubleIntOverload = (id: string, operate: (a: number, b: number) => number) => [
    globalOverload(`${id}_double_int`, [doubleType, intType], doubleType, (a: number, b: bigint) =>
      operate(a, Number(b)),
    ),
  ];
  return {
    Now: [globalOverload("now", [], timestampType, () => new Timestamp(BigInt(now) * 1_000_000n))],
    Rand: [globalOverload("rand", [], doubleType, Math.random)],
    Quantity: globalAndMethod("quantity_double", stringType, (text: string) => toNumber(text)),
    SinceSecond: globalAndMethod(
      "since_second",
      dynType,
      (object: Value) => (now - created(object)) / 1000,
    ),
    UnixSecond: globalAndMethod("unix_second", dynType, (time: Value) =>
      time instanceof Timestamp ? Number(time.nanos) / 1e9 : Date.parse(String(time)) / 1000,
    ),
    "_*_": doubleIntOverload("multiply", (a, b) => a * b),
    "_/_": doubleIntOverload("divide", (a, b) => a / b),
  };
}

const includes = (names: readonly string[] | undefined, name = ""): boolean =>
  !names?.length || names.includes(name);

/** Computes simulated usage for one request, at one point in time. */
export class SimulatedUsage {
  readonly #resources: Resources;
  readonly #span: Pick<Usage, "time" | "window">;
  readonly #podUsages: ReadonlyMap<string, UsageObject>;
  readonly #clusterUsages: readonly UsageObject[];
  readonly #functions: Functions;
  readonly #compiled = new Map<string, CompiledExpression | { error: string }>();
  /**
   * Maps the CEL values of the `pod` and `node` variables to their creation times, for the
   * SinceSecond function.
   */
  readonly #created = new Map<Value, number>();

  /** @param now milliseconds since the epoch */
  constructor(resources: Resources, now: number) {
    this.#resources = resources;
    this.#span = { time: now, window: WINDOW };
    const all = (plural: string) =>
      resources.find("kwok.x-k8s.io", "v1alpha1", plural)?.watchCache.all() ?? [];
    this.#podUsages = new Map(all("resourceusages").map(({ key, object }) => [key, object]));
    this.#clusterUsages = all("clusterresourceusages").map(({ object }) => object);
    this.#functions = functionsAt(now, (object) => {
      if (!this.#created.has(object)) throw new CelError("SinceSecond takes the pod or the node");
      return this.#created.get(object)!;
    });
  }

  /**
   * A node's usage, which is the sum of its containers'. Undefined unless the node is simulated and
   * up.
   */
  nodeUsage(name: string): Usage | undefined {
    if (!this.#node(name)) return undefined;
    const pods = this.#resources
      .mustFind("", "v1", "pods")
      .watchCache.byIndex("spec.nodeName", name);
    const usages = pods.flatMap(({ object }) => [...this.podUsage(object as core.Pod).values()]);
    return { ...totalOf(usages), ...this.#span };
  }

  /**
   * The usage of each running container. A pod with an invalid value has no usage, as if its
   * kubelet did not report it.
   */
  podUsage(pod: core.Pod): Map<string, Usage> {
    const node = this.#node(pod.spec.nodeName);
    if (!node) return new Map();
    const running = longRunningContainers(pod.spec).filter(
      ({ name }) => containerStatusOf(pod, name)?.state?.running,
    );
    const usageOf = (c: core.Container) => ({
      cpu: this.#amount("cpu", pod, node, c),
      memory: this.#amount("memory", pod, node, c),
      ...this.#span,
    });
    try {
      return new Map(running.map((container) => [container.name, usageOf(container)]));
    } catch (error) {
      const { namespace, name } = pod.metadata;
      log.warn("Failed to compute the usage of a simulated pod", {
        pod: `${namespace}/${name}`,
        err: (error as Error).message,
      });
      return new Map();
    }
  }

  #node(name = ""): core.Node | undefined {
    const node = this.#resources.mustFind("", "v1", "nodes").watchCache.get(name)?.object as
      | core.Node
      | undefined;
    return node && lacksKubelet(node) && isReady(node) ? node : undefined;
  }

  #amount(resource: Resource, pod: core.Pod, node: core.Node, container: core.Container): number {
    const { namespace, name, annotations } = pod.metadata;
    const selects = ({ spec }: UsageObject) =>
      includes(spec?.selector?.matchNamespaces, namespace) &&
      includes(spec?.selector?.matchNames, name);
    const groups = [
      this.#podUsages.get(`${namespace}/${name}`),
      ...this.#clusterUsages.filter(selects),
    ].flatMap((each) => {
      const usages = (each?.spec?.usages ?? []).filter(({ containers }) =>
        includes(containers, container.name),
      );
      return usages.find(({ containers }) => containers?.length) ?? usages[0] ?? [];
    });
    const { value, expression } = groups[0]?.usage?.[resource] ?? {};
    const amount =
      value === undefined && expression
        ? this.#evaluate(expression, { pod, node, container })
        : toNumber(
            value ?? annotations?.[`kwok.x-k8s.io/usage-${resource}`] ?? defaultUsage[resource],
          );
    if (!Number.isFinite(amount) || amount < 0)
      throw new Error(`${resource} must be a quantity of at least 0: got ${amount}`);
    return amount;
  }

  #evaluate(
    source: string,
    { pod, node, container }: { pod: core.Pod; node: core.Node; container: core.Container },
  ): number {
    if (!this.#compiled.has(source))
      this.#compiled.set(
        source,
        compileExpression(source, { variables, functions: this.#functions }),
      );
    const compiled = this.#compiled.get(source)!;
    if ("error" in compiled) throw new Error(compiled.error);
    this.#created.clear();
    const values: Record<string, Value> = {
      pod: this.#variable(pod),
      node: this.#variable(node),
      container: fromUntypedJson(container),
    };
    return Number(compiled.program((name) => values[name], new CostTracker(PER_CALL_COST_LIMIT)));
  }

  #variable({ metadata, ...rest }: KubeObject): Value {
    // Default labels and annotations to empty maps, because KWOK's expressions test for keys in
    // them.
    const value = fromUntypedJson({
      ...rest,
      metadata: { labels: {}, annotations: {}, ...metadata },
    });
    this.#created.set(value, Date.parse(metadata.creationTimestamp ?? ""));
    return value;
  }
}

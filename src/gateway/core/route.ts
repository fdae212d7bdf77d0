// Compiles the rules of an HTTPRoute or GRPCRoute.
import { INVALID_VALUE } from "../../rpc/http1/syntax.ts";
import type { ForwardPolicy } from "../../rpc/proxy/forward.ts";
import type {
  Filter,
  HeaderModifier,
  PathModifier,
  Route,
  RouteRule,
  ServiceRef,
} from "../model/api.ts";
import type { Problem } from "../model/conditions.ts";
import { UnsupportedValue } from "../model/errors.ts";
import type {
  Action,
  Backend,
  FilterStep,
  HeaderChange,
  RuleSource,
  Target,
} from "../model/table.ts";
import { type RankedMatch, toByteString } from "./matches.ts";
import type { Snapshot } from "./model.ts";
import { checkReferenceGrant, isProblem, resolveService } from "./references.ts";

export interface CompiledRule extends RankedMatch {
  readonly action: Action;
}

export interface CompiledRoute {
  readonly route: Route;
  readonly source: RuleSource;
  readonly rules: readonly CompiledRule[];
  /** Why the route is not accepted. */
  readonly notAccepted: Problem | undefined;
  /** The first invalid reference. */
  readonly unresolvedRefs: Problem | undefined;
}

/** These headers frame the message, so changing them would let a route smuggle requests. */
const framingHeaders = new Set([
  "connection",
  "content-length",
  "keep-alive",
  "proxy-connection",
  "te",
  "transfer-encoding",
  "upgrade",
]);
const PATH = /^(\/[\x21\x22\x24-\x3e\x40-\x7e]*)?$/;
const units: Readonly<Record<string, number>> = { h: 3_600_000, m: 60_000, s: 1000, ms: 1 };
/** Timers overflow above this. */
const MAX_DELAY = 2 ** 31 - 1;

/** Milliseconds of a duration such as "1m30s" (GEP-2257). */
function milliseconds(text = ""): number {
  const parts = [...text.matchAll(/(\d+)(ms|h|m|s)/g)];
  return Math.min(
    MAX_DELAY,
    parts.reduce((sum, [, count, unit]) => sum + Number(count) * units[unit!]!, 0),
  );
}

const policyOf = ({ timeouts, retry }: RouteRule<unknown>): ForwardPolicy => ({
  timeout: milliseconds(timeouts?.request),
  attemptTimeout: milliseconds(timeouts?.backendRequest),
  retry: retry && {
    attempts: retry.attempts ?? 1,
    codes: retry.codes ?? [],
    backoff: milliseconds(retry.backoff),
  },
});

function headerName(rawName: string): string {
  const name = rawName.toLowerCase();
  if (name === "host")
    throw new UnsupportedValue("A header modifier cannot change Host: use a URLRewrite filter");
  if (framingHeaders.has(name) || name.startsWith(":"))
    throw new UnsupportedValue(`A header modifier cannot change ${rawName}`);
  return name;
}

function headerChange({ set = [], add = [], remove = [] }: HeaderModifier): HeaderChange {
  const field = ({ name, value }: { name: string; value: string }) => {
    if (INVALID_VALUE.test(toByteString(value)))
      throw new UnsupportedValue(`The value for the header ${name} has a control character`);
    return [headerName(name), toByteString(value.trim())];
  };
  return { set: set.flatMap(field), add: add.flatMap(field), remove: remove.map(headerName) };
}

function checkPath(modifier: PathModifier | undefined): void {
  const path = modifier?.replaceFullPath ?? modifier?.replacePrefixMatch ?? "";
  if (!PATH.test(path))
    throw new UnsupportedValue(
      `${JSON.stringify(path)} is not an absolute, percent-encoded path without a query`,
    );
}

class RuleCompiler {
  unresolvedRefs: Problem | undefined;
  readonly #snapshot: Snapshot;
  readonly #source: RuleSource;

  constructor(snapshot: Snapshot, source: RuleSource) {
    this.#snapshot = snapshot;
    this.#source = source;
  }

  action(rule: RouteRule<unknown>): Action {
    if (rule.sessionPersistence)
      throw new UnsupportedValue(
        "sessionPersistence is not supported: set sessionAffinity on the Service",
      );
    const shared = rule.filters ?? [];
    const targets = (rule.backendRefs ?? [])
      .map((ref) =>
        this.#target(ref.weight, [...shared, ...(ref.filters ?? [])], this.#backend(ref)),
      )
      .filter(({ weight }) => weight > 0);
    return {
      source: this.#source,
      targets: targets.length > 0 ? targets : [this.#target(1, shared, undefined)],
      policy: policyOf(rule),
    };
  }

  #target(weight: number, filters: readonly Filter[], backend: Backend | undefined): Target {
    const steps = filters.flatMap((filter) => this.#step(filter) ?? []);
    const extension = filters.find(({ type }) => type === "ExtensionRef")?.extensionRef;
    if (!extension) return { weight, filters: steps, backend: backend ?? 500 };
    // The extension may authenticate requests, so it must not be skipped.
    this.unresolvedRefs ??= {
      reason: "InvalidKind",
      message: `Filters of kind ${extension.kind} are not supported`,
    };
    return { weight, filters: [], backend: 500 };
  }

  #backend(ref: ServiceRef): Backend | undefined {
    const key =
      ref.group === "" && ref.kind === "Service"
        ? checkReferenceGrant(this.#snapshot, this.#source, ref)
        : { reason: "InvalidKind", message: `Backends of kind ${ref.kind} are not supported` };
    const found = typeof key === "string" ? resolveService(this.#snapshot, key, ref.port) : key;
    if (!isProblem(found)) return found;
    this.unresolvedRefs ??= found;
    return undefined;
  }

  #step(filter: Filter): FilterStep | undefined {
    switch (filter.type) {
      case "RequestHeaderModifier":
        return { type: "requestHeaders", change: headerChange(filter.requestHeaderModifier!) };
      case "ResponseHeaderModifier":
        return { type: "responseHeaders", change: headerChange(filter.responseHeaderModifier!) };
      case "RequestRedirect":
        checkPath(filter.requestRedirect!.path);
        return { type: "redirect", redirect: filter.requestRedirect! };
      case "URLRewrite":
        checkPath(filter.urlRewrite!.path);
        return { type: "rewrite", ...filter.urlRewrite };
      case "RequestMirror": {
        const { backendRef, percent = 100, fraction } = filter.requestMirror!;
        const backend = this.#backend(backendRef);
        return (
          backend && {
            type: "mirror",
            backend,
            fraction: fraction ? fraction.numerator / fraction.denominator : percent / 100,
          }
        );
      }
      case "CORS":
        return { type: "cors", cors: filter.cors! };
      case "ExtensionRef":
        return undefined;
      default:
        throw new UnsupportedValue(`Filters of type ${filter.type} are not supported`);
    }
  }
}

export function compileRoute<M extends object>(
  snapshot: Snapshot,
  kind: string,
  route: Route<M>,
  rank: (match: M) => RankedMatch,
  unavailableReason: string | undefined,
): CompiledRoute {
  const source = { kind, namespace: route.metadata.namespace!, name: route.metadata.name! };
  const compiler = new RuleCompiler(snapshot, source);
  let rules: CompiledRule[] = [];
  let notAccepted: Problem | undefined;
  try {
    rules = (route.spec.rules ?? []).flatMap((rule) => {
      const action = { ...compiler.action(rule), unavailableReason };
      return (rule.matches?.length ? rule.matches : [{} as M]).map((match) => ({
        ...rank(match),
        action,
      }));
    });
  } catch (error) {
    if (!(error instanceof UnsupportedValue)) throw error;
    notAccepted = { reason: "UnsupportedValue", message: error.message };
  }
  return { route, source, rules, notAccepted, unresolvedRefs: compiler.unresolvedRefs };
}

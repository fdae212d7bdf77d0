// A listener of a Gateway: whether it is valid, and which routes attach to it.
import { labelSelectorAsSelector, SelectorError } from "../../api/rules/selectors.ts";
import {
  type Gateway,
  GROUP,
  type ListenerSpec,
  type ObjectRef,
  type RouteKind,
} from "../model/api.ts";
import type { Problem } from "../model/conditions.ts";
import { intersects } from "../model/hostnames.ts";
import type { Certificate, Listener, RuleSource } from "../model/table.ts";
import { byRank } from "./matches.ts";
import type { Snapshot } from "./model.ts";
import { checkReferenceGrant, isProblem, resolveSecret } from "./references.ts";
import type { CompiledRoute } from "./route.ts";

const routeKinds: readonly RouteKind[] = ["HTTPRoute", "GRPCRoute"].map((kind) => ({
  group: GROUP,
  kind,
}));
const isSupported = ({ group, kind }: RouteKind) =>
  routeKinds.some((known) => known.group === group && known.kind === kind);
const isHttp = ({ protocol }: ListenerSpec) => protocol === "HTTP" || protocol === "HTTPS";

export class GatewayListener {
  readonly spec: ListenerSpec;
  readonly supportedKinds: RouteKind[];
  readonly certificates: Certificate[] = [];
  /** The attached routes. Routes of the same kind are ordered oldest first. */
  readonly routes = new Set<CompiledRoute>();
  readonly conflict: Problem | undefined;
  /** Why the listener is not accepted. */
  readonly notAccepted: Problem | undefined;
  readonly unresolvedRefs: Problem | undefined;
  /** Why the listener cannot be served. */
  readonly notProgrammed: Problem | undefined;
  readonly #snapshot: Snapshot;
  readonly #namespace: string;

  constructor(snapshot: Snapshot, gateway: Gateway, spec: ListenerSpec) {
    this.spec = spec;
    this.#snapshot = snapshot;
    this.#namespace = gateway.metadata.namespace!;
    const requested = spec.allowedRoutes?.kinds?.length ? spec.allowedRoutes.kinds : routeKinds;
    this.supportedKinds = isHttp(spec) ? requested.filter(isSupported) : [];
    if (
      isHttp(spec) &&
      gateway.spec.listeners.some(
        (other) => isHttp(other) && other.port === spec.port && other.protocol !== spec.protocol,
      )
    )
      this.conflict = {
        reason: "ProtocolConflict",
        message: `Port ${spec.port} is used for both HTTP and HTTPS`,
      };
    this.notAccepted = this.conflict ?? validateListener(gateway, spec);
    const badCertificate =
      spec.protocol === "HTTPS" ? this.#loadCertificates(gateway.metadata.name!) : undefined;
    const badKind = requested.find((kind) => !isSupported(kind));
    this.unresolvedRefs =
      badCertificate ??
      (badKind && {
        reason: "InvalidRouteKinds",
        message: `Routes of kind ${badKind.kind} are not supported`,
      });
    const cause =
      this.notAccepted ??
      badCertificate ??
      (this.supportedKinds.length === 0 ? this.unresolvedRefs : undefined);
    this.notProgrammed = cause && { reason: "Invalid", message: cause.message };
  }

  #loadCertificates(name: string): Problem | undefined {
    const refs = this.spec.tls?.certificateRefs ?? [];
    if (refs.length === 0)
      return {
        reason: "InvalidCertificateRef",
        message: "An HTTPS listener needs tls.certificateRefs",
      };
    for (const ref of refs) {
      const found = this.#certificate({ kind: "Gateway", namespace: this.#namespace, name }, ref);
      if (isProblem(found)) return found;
      this.certificates.push(found);
    }
    return undefined;
  }

  #certificate(source: RuleSource, ref: ObjectRef): Certificate | Problem {
    if (ref.group !== "" || ref.kind !== "Secret")
      return { reason: "InvalidCertificateRef", message: `${ref.name} is not a core Secret` };
    const key = checkReferenceGrant(this.#snapshot, source, ref);
    return typeof key === "string" ? resolveSecret(this.#snapshot, key) : key;
  }

  /** Whether `allowedRoutes` admits a route. */
  allows({ kind, namespace }: RuleSource): boolean {
    if (!this.supportedKinds.some((allowed) => allowed.kind === kind)) return false;
    const { from = "Same", selector } = this.spec.allowedRoutes?.namespaces ?? {};
    if (from !== "Selector") return from === "All" || namespace === this.#namespace;
    try {
      return labelSelectorAsSelector(selector).matches(
        this.#snapshot.namespaces.get(namespace)?.metadata.labels,
      );
    } catch (error) {
      // The CRD does not validate selectors.
      if (error instanceof SelectorError) return false;
      throw error;
    }
  }

  /**
   * The route's hostnames that intersect this listener's hostname, taking wildcards into account.
   */
  hostnamesOf({ route: { spec } }: CompiledRoute): string[] {
    return (spec.hostnames?.length ? spec.hostnames : [""]).filter((hostname) =>
      intersects(hostname, this.spec.hostname ?? ""),
    );
  }

  toRoutingTable(): Listener {
    const rules = [...this.routes].flatMap((route) =>
      this.hostnamesOf(route).flatMap((hostname) =>
        route.rules.map((rule) => ({ ...rule, hostname })),
      ),
    );
    return { hostname: this.spec.hostname ?? "", rules: rules.sort(byRank), defaults: [] };
  }
}

function validateListener(gateway: Gateway, spec: ListenerSpec): Problem | undefined {
  if (!isHttp(spec))
    return {
      reason: "UnsupportedProtocol",
      message: `Protocol ${spec.protocol} is not supported: use HTTP or HTTPS`,
    };
  // Serving the listener anyway would admit clients that the user meant to reject.
  if (spec.protocol === "HTTPS" && gateway.spec.tls?.frontend)
    return {
      reason: "UnsupportedValue",
      message: "Client certificate validation (spec.tls.frontend) is not supported",
    };
  return undefined;
}

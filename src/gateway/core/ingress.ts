// Turns the Ingresses into two frontends, for HTTP and HTTPS, with the same rules.
import type * as networking from "../../api/gen/networking/v1.ts";
import { keyOf } from "../../client/resources.ts";
import { ingresses, ingressFilter, manages } from "../model/ownership.ts";
import type { Certificate, PathMatch, Rule } from "../model/table.ts";
import { isCanary } from "./annotations.ts";
import { addressesOf, ingressExposure } from "./exposure.ts";
import { exactPath, pathPrefix } from "./matches.ts";
import { byAge, type Plan, type Snapshot } from "./model.ts";
import { isProblem, resolveSecret, resolveService } from "./references.ts";
import { checkAnnotations } from "./refusal.ts";

const everyPath: PathMatch = { type: "prefix", value: "" };

const pathMatch = ({ path = "", pathType }: networking.HTTPIngressPath): PathMatch =>
  pathType === "Exact" ? exactPath(path) : pathPrefix(path);

/** An exact path first, then the longest prefix. */
const rank = ({ match: { path } }: Rule): number => (path.type === "prefix" ? path.value.length : Number.MAX_SAFE_INTEGER);

class IngressTable {
  readonly rules: Rule[] = [];
  readonly defaults: Rule[] = [];
  /** Default backends of Ingresses with rules, for hosts that no Ingress names. */
  readonly lastResorts: Rule[] = [];
  readonly certificates = new Map<string, Certificate[]>();
  /** The Ingress that has each host and path. */
  readonly #owners = new Map<string, string>();
  readonly #snapshot: Snapshot;
  readonly #plan: Plan;

  constructor(snapshot: Snapshot, plan: Plan) {
    this.#snapshot = snapshot;
    this.#plan = plan;
  }

  add(ingress: networking.Ingress): void {
    if (isCanary(ingress))
      return this.warn(ingress, "UnsupportedAnnotation", "Sending no requests to this canary Ingress: use an HTTPRoute with weights");
    const refusal = checkAnnotations(this.#snapshot, this.#plan, ingresses, ingress);
    const { rules = [], tls = [], defaultBackend } = ingress.spec ?? {};
    const hosts = rules.map(({ host = "" }) => host);
    for (const { host = "", http } of rules) for (const path of http?.paths ?? []) this.#addPath(ingress, host, path, refusal);
    if (defaultBackend) {
      const rule = this.#rule(ingress, "", everyPath, defaultBackend, refusal);
      this.defaults.push(...(hosts.length > 0 ? hosts : [""]).map((hostname) => ({ ...rule, hostname })));
      this.lastResorts.push(rule);
    }
    for (const entry of tls) this.#addCertificate(ingress, entry, hosts.length > 0 ? hosts : [""]);
  }

  warn(object: networking.Ingress, reason: string, message: string): void {
    this.#plan.warnings.push({ of: ingresses, object, reason, message });
  }

  #addPath(ingress: networking.Ingress, host: string, path: networking.HTTPIngressPath, refusal: string | undefined): void {
    const match = pathMatch(path);
    const id = `${host} ${match.type} ${match.value}`;
    const owner = this.#owners.get(id);
    if (owner) return this.warn(ingress, "PathConflict", `Ignoring ${host}${path.path ?? "/"}, which Ingress ${owner} already defines`);
    this.#owners.set(id, keyOf(ingress));
    this.rules.push(this.#rule(ingress, host, match, path.backend, refusal));
  }

  #addCertificate(ingress: networking.Ingress, { hosts, secretName }: networking.IngressTLS, ruleHosts: readonly string[]): void {
    if (!secretName) return;
    const certificate = resolveSecret(this.#snapshot, `${ingress.metadata.namespace}/${secretName}`);
    if (isProblem(certificate)) return this.warn(ingress, "InvalidCertificate", `${certificate.message}; using a self-signed certificate`);
    for (const host of hosts?.length ? hosts : ruleHosts)
      this.certificates.set(host, [...(this.certificates.get(host) ?? []), certificate]);
  }

  #rule(
    ingress: networking.Ingress,
    hostname: string,
    path: PathMatch,
    { service }: networking.IngressBackend,
    refusal: string | undefined,
  ): Rule {
    const { namespace = "", name = "" } = ingress.metadata;
    const found = service
      ? resolveService(this.#snapshot, `${namespace}/${service.name}`, service.port?.name || service.port?.number)
      : { reason: "InvalidKind", message: "Resource backends are not supported" };
    if (isProblem(found)) this.warn(ingress, "InvalidBackend", found.message);
    const targets = [{ weight: 1, filters: [], backend: isProblem(found) ? (503 as const) : found }];
    return {
      hostname,
      match: { path, oneLabel: true },
      action: { source: { kind: "Ingress", namespace, name }, targets, policy: {}, refusal },
    };
  }
}

export function planIngresses(snapshot: Snapshot, plan: Plan): void {
  const isOurs = ingressFilter(snapshot.ingressClasses);
  const served = snapshot.ingresses.filter(isOurs).sort(byAge);
  for (const object of snapshot.ingresses)
    if (!isOurs(object) && manages(object, "status") && object.status?.loadBalancer?.ingress?.length)
      plan.statuses.push({ of: ingresses, object, status: { loadBalancer: {} } });
  if (served.length === 0) return;

  const table = new IngressTable(snapshot, plan);
  const addresses = addressesOf(snapshot, ingressExposure);
  const service = keyOf(ingressExposure);
  const failure = snapshot.failures.get(service);
  for (const object of served) {
    table.add(object);
    if (typeof addresses !== "string") plan.statuses.push({ of: ingresses, object, status: { loadBalancer: { ingress: addresses } } });
    if (failure) table.warn(object, "AddressNotAssigned", failure);
  }
  const listeners = [
    { hostname: "", rules: table.rules.sort((a, b) => rank(b) - rank(a)), defaults: [...table.defaults, ...table.lastResorts] },
  ];
  plan.exposures.push(ingressExposure);
  plan.frontends.push(
    { service, port: 80, tls: false, listeners, certificates: new Map() },
    { service, port: 443, tls: true, listeners, certificates: table.certificates },
  );
}

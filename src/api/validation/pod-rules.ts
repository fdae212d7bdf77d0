// Validates pod-wide settings and cross-field rules (pkg/apis/core/validation, ValidatePodSpec).
import type * as core from "../gen/core/v1.ts";
import { dns1123Label, dns1123Subdomain, qualifiedName } from "../names.ts";
import { validateIP } from "./addresses.ts";
import type { Errors } from "./errors.ts";
import { containersWithPaths } from "./paths.ts";
import { validatePodSecurityContext } from "./security-context.ts";

/** The maximum total length of a pod's DNS search paths, in characters. */
const MAX_SEARCH_LIST_LENGTH = 2048;

/** @param containers containers that run at the same time, and so cannot share a host port */
function validateUniqueHostPorts(
  containers: readonly core.Container[],
  field: string,
  errors: Errors,
): void {
  const taken = new Set<string>();
  containers.forEach((c, i) =>
    c.ports?.forEach((p, j) => {
      if (!p.hostPort) return;
      const key = `${p.protocol ?? "TCP"}/${p.hostIP ?? ""}/${p.hostPort}`;
      if (taken.has(key)) errors.duplicate(`${field}[${i}].ports[${j}].hostPort`, key);
      taken.add(key);
    }),
  );
}

function validateHostPorts(spec: core.PodSpec, field: string, errors: Errors): void {
  validateUniqueHostPorts(spec.containers ?? [], `${field}.containers`, errors);
  for (const c of spec.initContainers ?? [])
    validateUniqueHostPorts([c], `${field}.initContainers`, errors);
  if (!spec.hostNetwork) return;
  spec.containers?.forEach((c, i) =>
    c.ports?.forEach(({ hostPort, containerPort }, j) => {
      if (hostPort && hostPort !== containerPort)
        errors.invalid(
          `${field}.containers[${i}].ports[${j}].hostPort`,
          hostPort,
          "must match `containerPort` when `hostNetwork` is true",
        );
    }),
  );
}

function validateClaims(spec: core.PodSpec, field: string, errors: Errors): void {
  const declared = new Set<string>();
  (spec.resourceClaims ?? []).forEach((c, i) => {
    const at = `${field}.resourceClaims[${i}]`;
    if (!c.name) errors.required(`${at}.name`);
    else if (declared.has(c.name)) errors.duplicate(`${at}.name`, c.name);
    else errors.invalidEach(`${at}.name`, c.name, dns1123Label(c.name));
    if (c.name) declared.add(c.name);
    for (const key of ["resourceClaimName", "resourceClaimTemplateName"] as const)
      if (c[key] !== undefined)
        errors.invalidEach(`${at}.${key}`, c[key], dns1123Subdomain(c[key]));
    if (c.resourceClaimName === undefined && c.resourceClaimTemplateName === undefined)
      errors.invalid(
        at,
        c,
        "must specify one of: `resourceClaimName`, `resourceClaimTemplateName`",
      );
    if (c.resourceClaimName !== undefined && c.resourceClaimTemplateName !== undefined)
      errors.invalid(
        at,
        c,
        "at most one of `resourceClaimName` or `resourceClaimTemplateName` may be specified",
      );
  });
  for (const [c, at] of containersWithPaths(spec, field))
    validateUsedClaims(c.resources?.claims, declared, `${at}.resources.claims`, errors);
  // A Windows pod's resources are forbidden as a whole.
  if (spec.os?.name !== "windows")
    validateUsedClaims(spec.resources?.claims, declared, `${field}.resources.claims`, errors);
}

/** A claim is referenced either as a whole or by request, without duplicates. */
function validateUsedClaims(
  list: readonly core.ResourceClaim[] | undefined,
  declared: ReadonlySet<string>,
  field: string,
  errors: Errors,
): void {
  const used = new Set<string>();
  (list ?? []).forEach(({ name, request }, i) => {
    const at = `${field}[${i}]`;
    if (!name) return errors.required(at);
    const key = request ? `${name}/${request}` : name;
    if (used.has(name)) errors.duplicate(at, name);
    else {
      if (request) errors.invalidEach(`${at}.request`, request, dns1123Label(request));
      if (used.has(key)) errors.duplicate(at, key);
      else if (!request)
        for (const other of used) if (other.startsWith(`${name}/`)) errors.duplicate(at, name);
      used.add(key);
    }
    if (declared.has(name)) return;
    const names = declared.size === 0 ? " which is empty" : `: ${[...declared].sort().join(", ")}`;
    errors.notFound(at, name, `must be one of the names in pod.spec.resourceClaims${names}`);
  });
}

/**
 * Validates a DNS search domain. Unlike in an RFC 1123 subdomain, a DNS label may start with an
 * underscore or contain underscores.
 */
const searchDomain = (name: string): string[] =>
  dns1123Subdomain(name.replace(/(?<=^|\.)_(?=[a-z0-9])/g, "a").replaceAll("_", "-")).map((text) =>
    text
      .replace("'-' or '.'", "'_', '-' or '.'")
      .replaceAll("[a-z0-9]([-a-z0-9]", "_?[a-z0-9]([-_a-z0-9]"),
  );

function validateDns({ dnsPolicy, dnsConfig }: core.PodSpec, field: string, errors: Errors): void {
  const { nameservers = [], searches = [], options = [] } = dnsConfig ?? {};
  if (dnsPolicy === "None" && !dnsConfig)
    return errors.required(field, "must provide `dnsConfig` when `dnsPolicy` is None");
  if (dnsPolicy === "None" && nameservers.length === 0)
    return errors.required(
      `${field}.nameservers`,
      "must provide at least one DNS nameserver when `dnsPolicy` is None",
    );
  if (nameservers.length > 3)
    errors.invalid(`${field}.nameservers`, nameservers, "must not have more than 3 nameservers");
  nameservers.forEach((server, i) => validateIP(server, `${field}.nameservers[${i}]`, errors));
  if (searches.length > 32)
    errors.invalid(`${field}.searches`, searches, "must not have more than 32 search paths");
  if (searches.join(" ").length > MAX_SEARCH_LIST_LENGTH)
    errors.invalid(
      `${field}.searches`,
      searches,
      `must not have more than ${MAX_SEARCH_LIST_LENGTH} characters (including spaces) in the search list`,
    );
  searches.forEach((search, i) => {
    // A trailing dot marks a fully qualified name, and a lone dot is the root.
    const name = search.replace(/\.$/, "");
    if (search !== ".") errors.invalidEach(`${field}.searches[${i}]`, search, searchDomain(name));
  });
  options.forEach((option, i) => {
    if (!option.name) errors.required(`${field}.options[${i}]`, "must not be empty");
  });
}

function validateScheduling(spec: core.PodSpec, field: string, errors: Errors): void {
  const gates = new Set<string>();
  (spec.schedulingGates ?? []).forEach((g, i) => {
    const at = `${field}.schedulingGates[${i}]`;
    if (gates.has(g.name)) errors.duplicate(at, g.name);
    gates.add(g.name);
    errors.invalidEach(at, g.name, qualifiedName(g.name));
  });
  const constraints = (spec.topologySpreadConstraints ?? []).map(
    (c) => `{${c.topologyKey}, ${c.whenUnsatisfiable}}`,
  );
  const last = new Map(constraints.map((key, i) => [key, i]));
  constraints.forEach((key, i) => {
    if (last.get(key) !== i)
      errors.duplicate(
        `${field}.topologySpreadConstraints[${i}].{topologyKey, whenUnsatisfiable}`,
        key,
      );
  });
  const validateWeight = (weight: number, at: string) => {
    if (!(weight >= 1 && weight <= 100))
      errors.invalid(`${at}.weight`, weight, "must be in the range 1-100");
  };
  const list = "preferredDuringSchedulingIgnoredDuringExecution";
  (spec.affinity?.nodeAffinity?.[list] ?? []).forEach((t, i) =>
    validateWeight(t.weight, `${field}.affinity.nodeAffinity.${list}[${i}]`),
  );
  for (const kind of ["podAffinity", "podAntiAffinity"] as const)
    (spec.affinity?.[kind]?.[list] ?? []).forEach((t, i) =>
      validateWeight(t.weight, `${field}.affinity.${kind}.${list}[${i}]`),
    );
}

/** Validates which host namespaces a pod shares. */
function validateHostNamespaces(spec: core.PodSpec, field: string, errors: Errors): void {
  if (spec.shareProcessNamespace && spec.hostPID)
    errors.invalid(
      `${field}${errors.gates.has("ShareProcessNamespaceErrorPath") ? "" : ".securityContext"}.shareProcessNamespace`,
      true,
      "ShareProcessNamespace and HostPID cannot both be enabled",
    );
  if (spec.hostUsers !== false) return;
  const forbid = (at: string): void => errors.forbidden(at, "when `hostUsers` is false");
  if (spec.hostNetwork && !errors.gates.enabled("UserNamespacesHostNetworkSupport"))
    forbid(`${field}.hostNetwork`);
  // Upstream's errors use the Go names of these two fields.
  if (spec.hostPID) forbid(`${field}.HostPID`);
  if (spec.hostIPC) forbid(`${field}.HostIPC`);
  if (!errors.gates.has("UserNamespaceForbidsDevices")) return;
  for (const [c, at] of containersWithPaths(spec, field))
    if (c.volumeDevices?.length) forbid(`${at}.volumeDevices`);
}

export function validatePodRules(spec: core.PodSpec, field: string, errors: Errors): void {
  validateHostPorts(spec, field, errors);
  validateClaims(spec, field, errors);
  validateDns(spec, `${field}.dnsConfig`, errors);
  validateScheduling(spec, field, errors);
  validatePodSecurityContext(spec, `${field}.securityContext`, errors);
  validateHostNamespaces(spec, field, errors);
  if (spec.os && !spec.os.name) errors.required(`${field}.os.name`);
  else if (spec.os && !["linux", "windows"].includes(spec.os.name))
    errors.notSupported(`${field}.os`, spec.os.name, ["linux", "windows"]);
  (spec.hostAliases ?? []).forEach((a, i) => {
    validateIP(a.ip, `${field}.hostAliases[${i}].ip`, errors);
    (a.hostnames ?? []).forEach((name, j) =>
      errors.invalidEach(
        `${field}.hostAliases[${i}].hostnames[${j}]`,
        name,
        dns1123Subdomain(name),
      ),
    );
  });
  (spec.readinessGates ?? []).forEach((g, i) =>
    errors.invalidEach(
      `${field}.readinessGates[${i}].conditionType`,
      g.conditionType,
      qualifiedName(g.conditionType),
    ),
  );
}

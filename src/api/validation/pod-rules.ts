// What holds between the parts of a pod's spec, and for settings of the whole
// pod (pkg/apis/core/validation, ValidatePodSpec).
import type * as core from "../gen/core/v1.ts";
import { dns1123Label, dns1123Subdomain, qualifiedName } from "../names.ts";
import { address } from "./addresses.ts";
import type { Errors } from "./errors.ts";

const MAX_ID = 2 ** 31 - 1;
/** Of all search paths together. */
const MAX_SEARCHES = 2048;
const SYSCTL = /^([a-z0-9]([-_a-z0-9]*[a-z0-9])?[./])*[a-z0-9]([-_a-z0-9]*[a-z0-9])?$/;

/** Seconds that a pod has to end; Go's default where it is left out. */
const graceOf = (spec: core.PodSpec) => spec.terminationGracePeriodSeconds ?? 30;

function hostPorts(spec: core.PodSpec, field: string, errors: Errors): void {
  const taken = new Set<string>();
  (spec.containers ?? []).forEach((c, i) =>
    (c.ports ?? []).forEach((p, j) => {
      if (!p.hostPort) return;
      const at = `${field}.containers[${i}].ports[${j}]`;
      const key = `${p.protocol ?? "TCP"}/${p.hostIP ?? ""}/${p.hostPort}`;
      if (taken.has(key)) errors.duplicate(`${at}.hostPort`, key);
      taken.add(key);
      if (spec.hostNetwork && p.hostPort !== p.containerPort)
        errors.invalid(`${at}.containerPort`, p.containerPort, "must match `hostPort` when `hostNetwork` is true");
    }),
  );
}

function hooks(spec: core.PodSpec, field: string, errors: Errors): void {
  const grace = graceOf(spec);
  (spec.containers ?? []).forEach((c, i) => {
    for (const key of ["postStart", "preStop"] as const) {
      const seconds = c.lifecycle?.[key]?.sleep?.seconds;
      if (seconds !== undefined && (seconds < 0 || seconds > grace))
        errors.invalid(
          `${field}.containers[${i}].lifecycle.${key}.sleep.seconds`,
          seconds,
          `must be non-negative and less than terminationGracePeriodSeconds (${grace})`,
        );
    }
  });
}

function claims(spec: core.PodSpec, field: string, errors: Errors): void {
  const declared = new Set<string>();
  (spec.resourceClaims ?? []).forEach((c, i) => {
    const at = `${field}.resourceClaims[${i}]`;
    if (declared.has(c.name)) errors.duplicate(`${at}.name`, c.name);
    declared.add(c.name);
    for (const key of ["resourceClaimName", "resourceClaimTemplateName"] as const)
      if (c[key] !== undefined) errors.names(`${at}.${key}`, c[key], dns1123Subdomain(c[key]));
    if ((c.resourceClaimName === undefined) === (c.resourceClaimTemplateName === undefined))
      errors.invalid(at, c, "must specify one of: `resourceClaimName`, `resourceClaimTemplateName`");
  });
  for (const key of ["containers", "initContainers", "ephemeralContainers"] as const)
    (spec[key] ?? []).forEach((c, i) => usedClaims(c.resources?.claims, declared, `${field}.${key}[${i}].resources.claims`, errors));
  usedClaims(spec.resources?.claims, declared, `${field}.resources.claims`, errors);
}

/** Each once: a claim as a whole, or some of its requests. */
function usedClaims(list: readonly core.ResourceClaim[] | undefined, declared: ReadonlySet<string>, field: string, errors: Errors): void {
  const used = new Set<string>();
  (list ?? []).forEach(({ name, request }, i) => {
    const at = `${field}[${i}]`;
    if (!name) return errors.required(at);
    const key = request ? `${name}/${request}` : name;
    if (used.has(name)) errors.duplicate(at, name);
    else {
      if (request) errors.names(`${at}.request`, request, dns1123Label(request));
      if (used.has(key)) errors.duplicate(at, key);
      else if (!request) for (const other of used) if (other.startsWith(`${name}/`)) errors.duplicate(at, name);
      used.add(key);
    }
    if (!declared.has(name)) errors.notFound(at, name);
  });
}

function dns(config: core.PodDNSConfig | undefined, field: string, errors: Errors): void {
  const { nameservers = [], searches = [], options = [] } = config ?? {};
  if (nameservers.length > 3) errors.invalid(`${field}.nameservers`, nameservers, "must not have more than 3 nameservers");
  nameservers.forEach((server, i) => address(server, `${field}.nameservers[${i}]`, errors));
  if (searches.length > 32) errors.invalid(`${field}.searches`, searches, "must not have more than 32 search paths");
  if (searches.join(" ").length > MAX_SEARCHES)
    errors.invalid(
      `${field}.searches`,
      searches,
      `must not have more than ${MAX_SEARCHES} characters (including spaces) in the search list`,
    );
  searches.forEach((search, i) => {
    // A dot at the end says that the name is whole, and a dot alone is the root.
    const name = search.replace(/\.$/, "");
    if (search !== ".") errors.names(`${field}.searches[${i}]`, search, dns1123Subdomain(name.replaceAll("_", "a")));
  });
  options.forEach((option, i) => {
    if (!option.name) errors.required(`${field}.options[${i}]`, "must not be empty");
  });
}

function scheduling(spec: core.PodSpec, field: string, errors: Errors): void {
  const gates = new Set<string>();
  (spec.schedulingGates ?? []).forEach((g, i) => {
    const at = `${field}.schedulingGates[${i}]`;
    if (gates.has(g.name)) errors.duplicate(at, g.name);
    gates.add(g.name);
    errors.names(at, g.name, qualifiedName(g.name));
  });
  if (gates.size && spec.nodeName) errors.forbidden(`${field}.nodeName`, "cannot be set until all schedulingGates have been cleared");
  const seen = new Set<string>();
  (spec.topologySpreadConstraints ?? []).forEach((c, i) => {
    const key = `{${c.topologyKey}, ${c.whenUnsatisfiable}}`;
    if (seen.has(key)) errors.duplicate(`${field}.topologySpreadConstraints[${i}].{topologyKey, whenUnsatisfiable}`, key);
    seen.add(key);
  });
  const preferred = (weight: number, at: string) => {
    if (!(weight >= 1 && weight <= 100)) errors.invalid(`${at}.weight`, weight, "must be in the range 1-100");
  };
  const list = "preferredDuringSchedulingIgnoredDuringExecution";
  (spec.affinity?.nodeAffinity?.[list] ?? []).forEach((t, i) => preferred(t.weight, `${field}.affinity.nodeAffinity.${list}[${i}]`));
  for (const kind of ["podAffinity", "podAntiAffinity"] as const)
    (spec.affinity?.[kind]?.[list] ?? []).forEach((t, i) => preferred(t.weight, `${field}.affinity.${kind}.${list}[${i}]`));
}

function security(spec: core.PodSpec, field: string, errors: Errors): void {
  const { securityContext: s = {} } = spec;
  const at = `${field}.securityContext`;
  const id = (value: unknown, name: string) => {
    if (value !== undefined && !(Number(value) >= 0 && Number(value) <= MAX_ID))
      errors.invalid(`${at}.${name}`, value, `must be between 0 and ${MAX_ID}, inclusive`);
  };
  for (const name of ["fsGroup", "runAsUser", "runAsGroup"] as const) id(s[name], name);
  (s.supplementalGroups ?? []).forEach((group, i) => id(group, `supplementalGroups[${i}]`));
  const names = new Set<string>();
  (s.sysctls ?? []).forEach(({ name = "" }, i) => {
    if (!name) errors.required(`${at}.sysctls[${i}].name`);
    else if (name.length > 253 || !SYSCTL.test(name))
      errors.invalid(`${at}.sysctls[${i}].name`, name, `must have at most 253 characters and match regex ${SYSCTL.source}`);
    else if (names.has(name)) errors.duplicate(`${at}.sysctls[${i}].name`, name);
    names.add(name);
  });
  if (spec.shareProcessNamespace && spec.hostPID)
    errors.invalid(`${at}.shareProcessNamespace`, true, "ShareProcessNamespace and HostPID cannot both be enabled");
  if (spec.hostUsers === false)
    for (const name of ["hostNetwork", "hostPID", "hostIPC"] as const)
      if (spec[name] && !(name === "hostNetwork" && errors.gates.enabled("UserNamespacesHostNetworkSupport")))
        errors.forbidden(`${at}.${name}`, "when `hostUsers` is false");
  const os = spec.os?.name;
  if (spec.os && !os) errors.required(`${field}.os.name`);
  if (os && os !== "linux" && os !== "windows") errors.notSupported(`${field}.os.name`, os, ["linux", "windows"]);
  const change = s.seLinuxChangePolicy;
  if (change !== undefined && change !== "Recursive") errors.notSupported(`${at}.seLinuxChangePolicy`, change, ["Recursive"]);
}

/** Seccomp and AppArmor name a profile of the node's where they are "Localhost", and only there. */
function profiles(spec: core.PodSpec, field: string, errors: Errors): void {
  const check = (s: core.SecurityContext | core.PodSecurityContext | undefined, at: string) => {
    for (const key of ["seccompProfile", "appArmorProfile"] as const) {
      const profile = s?.[key];
      if (!profile) continue;
      if (!profile.type) errors.required(`${at}.${key}.type`, `type is required when ${key} is set`);
      const what = key === "seccompProfile" ? "seccomp type" : "AppArmor type";
      if (profile.type === "Localhost" && !profile.localhostProfile)
        errors.required(`${at}.${key}.localhostProfile`, `must be set when ${what} is Localhost`);
      if (profile.type !== "Localhost" && profile.localhostProfile !== undefined)
        errors.invalid(`${at}.${key}.localhostProfile`, profile.localhostProfile, `can only be set when ${what} is Localhost`);
    }
  };
  check(spec.securityContext, `${field}.securityContext`);
  for (const key of ["containers", "initContainers"] as const)
    (spec[key] ?? []).forEach((c, i) => check(c.securityContext, `${field}.${key}[${i}].securityContext`));
}

export function podRules(spec: core.PodSpec, field: string, errors: Errors): void {
  hostPorts(spec, field, errors);
  hooks(spec, field, errors);
  claims(spec, field, errors);
  dns(spec.dnsConfig, `${field}.dnsConfig`, errors);
  scheduling(spec, field, errors);
  security(spec, field, errors);
  profiles(spec, field, errors);
  (spec.hostAliases ?? []).forEach((a, i) => {
    address(a.ip, `${field}.hostAliases[${i}].ip`, errors);
    (a.hostnames ?? []).forEach((name, j) => errors.names(`${field}.hostAliases[${i}].hostnames[${j}]`, name, dns1123Subdomain(name)));
  });
  (spec.readinessGates ?? []).forEach((g, i) =>
    errors.names(`${field}.readinessGates[${i}].conditionType`, g.conditionType, qualifiedName(g.conditionType)),
  );
}

// Which kernel parameters pods may set on a node (Kubernetes documentation,
// "Using sysctls in a Kubernetes Cluster"; upstream's pkg/kubelet/sysctl).
import type { FeatureGates } from "../api/features/gates.ts";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { sysctlNamespace as ipcOrNet } from "../api/rules/sysctls.ts";
import { dottedSysctl } from "../platform/sysctl-name.ts";

/** Safe sysctls are namespaced and cannot affect other pods. */
const safe = [
  "kernel.shm_rmid_forced",
  ..."ip_local_port_range ip_local_reserved_ports ip_unprivileged_port_start ping_group_range tcp_fin_timeout tcp_keepalive_intvl tcp_keepalive_probes tcp_keepalive_time tcp_rmem tcp_syncookies tcp_wmem"
    .split(" ")
    .map((name) => `net.ipv4.${name}`),
];

const safeSince137 = ["net.ipv4.tcp_notsent_lowat", "net.ipv4.tcp_slow_start_after_idle"];

const MAX_LENGTH = 253;
const SEGMENT = "[a-z0-9]([-_a-z0-9]*[a-z0-9])?";
const namePattern = new RegExp(`^(${SEGMENT}[./])*${SEGMENT}$`);
const PATTERN_FORMAT = `^(${SEGMENT}[\\./])*([a-z0-9][-_a-z0-9]*)?[a-z0-9*]$`;
const allowedPattern = new RegExp(PATTERN_FORMAT);

type Namespace = "ipc" | "net" | "uts" | "user";

/** @param name a sysctl name in dotted form */
const sysctlNamespace = (name: string): Namespace | undefined =>
  name === "kernel.domainname" ? "uts" : name.startsWith("user.") ? "user" : ipcOrNet(name);

const hostNamespaces = (spec: coreV1.PodSpec): Record<Namespace, boolean | undefined> => ({
  net: spec.hostNetwork,
  ipc: spec.hostIPC,
  uts: spec.hostNetwork,
  user: spec.hostUsers ?? true,
});

export class SysctlAllowlist {
  readonly #names = new Set<string>();
  readonly #prefixes: string[] = [];

  /**
   * `patterns` are the allowed unsafe sysctls; a trailing "*" matches a prefix. Throws upstream's
   * message for an invalid pattern.
   */
  constructor(patterns: readonly string[], gates: FeatureGates) {
    const namespaceOf = gates.enabled("DefaultPodSysctls") ? sysctlNamespace : ipcOrNet;
    for (const raw of [
      ...safe,
      ...(gates.has("MoreSafeSysctls") ? safeSince137 : []),
      ...patterns,
    ]) {
      if (raw.length > MAX_LENGTH || !allowedPattern.test(raw))
        throw new Error(
          `sysctl ${JSON.stringify(raw)} must have at most ${MAX_LENGTH} characters and match regex ${PATTERN_FORMAT}`,
        );
      const pattern = dottedSysctl(raw);
      const name = pattern.replace(/\*$/, "");
      if (namespaceOf(name) === undefined) {
        const what = name === pattern ? "the sysctl" : "the sysctls";
        throw new Error(`${what} ${JSON.stringify(raw)} are not known to be namespaced`);
      }
      if (name === pattern) this.#names.add(name);
      else this.#prefixes.push(name);
    }
  }

  /** Returns why the pod's sysctls are forbidden, if they are. */
  forbiddenReason(spec: coreV1.PodSpec): string | undefined {
    const host = hostNamespaces(spec);
    for (const { name: raw } of spec.securityContext?.sysctls ?? []) {
      const name = dottedSysctl(raw);
      const allowed =
        namePattern.test(raw) &&
        (this.#names.has(name) || this.#prefixes.some((prefix) => name.startsWith(prefix)));
      if (!allowed) return `forbidden sysctl: ${JSON.stringify(raw)} not allowlisted`;
      const namespace = sysctlNamespace(name)!;
      // As upstream, the runtime, and not the kubelet, rejects sysctls in the host's UTS namespace.
      if (host[namespace] && namespace !== "uts")
        return `forbidden sysctl: ${JSON.stringify(raw)} not allowed with host ${namespace} enabled`;
    }
    return undefined;
  }
}

/**
 * Parses "name=value,..." into a map keyed by dotted name. Throws an Error for a name that is
 * invalid, not namespaced or repeated.
 */
export function parseDefaultSysctls(text: string): Record<string, string> {
  const values: Record<string, string> = {};
  // Split only at commas that precede "name=", because a value can contain commas
  // (net.ipv4.ip_local_reserved_ports).
  for (const pair of text.split(/,(?=[^,=]*=)/).filter(Boolean)) {
    const [, raw = "", value = ""] = /^([^=]*)=(.*)$/.exec(pair) ?? [];
    if (raw.length > MAX_LENGTH || !namePattern.test(raw))
      throw new Error(`${JSON.stringify(pair)} is not a sysctl name with a value`);
    const name = dottedSysctl(raw);
    if (!sysctlNamespace(name))
      throw new Error(`${JSON.stringify(raw)} is not a sysctl that is known to be namespaced`);
    if (name in values) throw new Error(`duplicate sysctl ${JSON.stringify(name)}`);
    values[name] = value;
  }
  return values;
}

/**
 * Returns the pod's sysctls, plus the node's defaults for the namespaces that the pod does not
 * share with the node.
 */
export function podSysctls(
  spec: coreV1.PodSpec,
  defaults: Readonly<Record<string, string>> = {},
): Record<string, string> {
  const host = hostNamespaces(spec);
  return Object.fromEntries([
    ...Object.entries(defaults).filter(([name]) => !host[sysctlNamespace(name)!]),
    ...(spec.securityContext?.sysctls ?? []).map(({ name, value }) => [dottedSysctl(name), value]),
  ]);
}

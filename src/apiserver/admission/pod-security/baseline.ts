// The Baseline Pod Security Standard, which prevents known privilege escalations.
import { APP_ARMOR_ANNOTATION } from "../../../api/rules/apparmor.ts";
import {
  containerNames,
  findForbiddenValues,
  forbiddenSetting,
  nounWithNames,
  pluralize,
  quoted,
  sortedUnique,
} from "./messages.ts";
import type { Check, Rule } from "./rule.ts";

/** The allowed types of seccomp and AppArmor profiles. */
const isDefaultOrLocal = (type: string) => type === "RuntimeDefault" || type === "Localhost";

const appArmor: Check = (pod) => {
  const { who, values } = findForbiddenValues(
    pod,
    (s) => s.appArmorProfile?.type,
    (type) => !isDefaultOrLocal(type),
  );
  const annotations = Object.entries(pod.annotations)
    .filter(
      ([key, value]) =>
        key.startsWith(APP_ARMOR_ANNOTATION) &&
        value &&
        value !== "runtime/default" &&
        !value.startsWith("localhost/"),
    )
    .map(([key, value]) => `${key}=${JSON.stringify(value)}`);
  const all = [...sortedUnique(values), ...sortedUnique(annotations)];
  if (!all.length) return undefined;
  const offenders = [
    who,
    annotations.length ? pluralize("annotation", annotations.length) : "",
  ].filter(Boolean);
  return {
    reason: pluralize("forbidden AppArmor profile", all.length),
    detail: `${offenders.join(" and ")} must not set AppArmor profile type to ${quoted(all)}`,
  };
};

const defaultCapabilities = new Set(
  "AUDIT_WRITE CHOWN DAC_OVERRIDE FOWNER FSETID KILL MKNOD NET_BIND_SERVICE SETFCAP SETGID SETPCAP SETUID SYS_CHROOT".split(
    " ",
  ),
);

const capabilities: Check = (pod) => {
  const forbiddenCapabilities = (c: (typeof pod.containers)[number]) =>
    (c.securityContext?.capabilities?.add ?? []).filter((n) => !defaultCapabilities.has(n));
  const containers = containerNames(pod, (c) => forbiddenCapabilities(c).length > 0);
  if (!containers.length) return undefined;
  const added = quoted(sortedUnique(pod.containers.flatMap(forbiddenCapabilities)));
  return {
    reason: "non-default capabilities",
    detail: `${nounWithNames("container", containers)} must not include ${added} in securityContext.capabilities.add`,
  };
};

const hostNamespaces: Check = ({ spec }) => {
  const shared = (["hostNetwork", "hostPID", "hostIPC"] as const)
    .filter((key) => spec[key])
    .map((key) => `${key}=true`);
  return shared.length ? { reason: "host namespaces", detail: shared.join(", ") } : undefined;
};

const hostPaths: Check = ({ spec }) => {
  const volumes = (spec.volumes ?? []).filter((v) => v.hostPath).map((v) => v.name);
  return volumes.length
    ? { reason: "hostPath volumes", detail: nounWithNames("volume", volumes) }
    : undefined;
};

const hostPorts: Check = (pod) => {
  const portsOf = (c: (typeof pod.containers)[number]) =>
    (c.ports ?? []).flatMap((p) => (p.hostPort ? [String(p.hostPort)] : []));
  const containers = containerNames(pod, (c) => portsOf(c).length > 0);
  if (!containers.length) return undefined;
  const ports = sortedUnique(pod.containers.flatMap(portsOf));
  const use = pluralize("uses", containers.length, "use");
  return {
    reason: "hostPort",
    detail: `${nounWithNames("container", containers)} ${use} ${pluralize("hostPort", ports.length)} ${ports.join(", ")}`,
  };
};

/**
 * Probes and hooks must not set a host, because the kubelet can reach addresses that the pod
 * cannot.
 */
const probedHosts: Check = (pod) => {
  const hostsOf = (c: (typeof pod.containers)[number]) =>
    [
      c.livenessProbe,
      c.readinessProbe,
      c.startupProbe,
      c.lifecycle?.postStart,
      c.lifecycle?.preStop,
    ].flatMap((h) => [h?.httpGet?.host, h?.tcpSocket?.host].filter((host) => !!host).map(String));
  const containers = sortedUnique(containerNames(pod, (c) => hostsOf(c).length > 0));
  if (!containers.length) return undefined;
  const hosts = sortedUnique(pod.containers.flatMap(hostsOf));
  const what = pluralize("probe or lifecycle host", hosts.length);
  const use = pluralize("uses", containers.length, "use");
  return {
    reason: "probe or lifecycle host",
    detail: `${nounWithNames("container", containers)} ${use} ${what} ${quoted(hosts)}`,
  };
};

const privileged: Check = (pod) => {
  const containers = containerNames(pod, (c) => c.securityContext?.privileged === true);
  if (!containers.length) return undefined;
  return {
    reason: "privileged",
    detail: `${nounWithNames("container", containers)} must not set securityContext.privileged=true`,
  };
};

export const procMount: Check = (pod) => {
  const unmasked = (c: (typeof pod.containers)[number]) =>
    c.securityContext?.procMount !== undefined && c.securityContext.procMount !== "Default";
  const containers = containerNames(pod, unmasked);
  if (!containers.length) return undefined;
  const types = quoted(
    sortedUnique(pod.containers.filter(unmasked).map((c) => c.securityContext!.procMount!)),
  );
  return {
    reason: "procMount",
    detail: `${nounWithNames("container", containers)} must not set securityContext.procMount to ${types}`,
  };
};

/**
 * Skips a check for pods with `hostUsers: false`, because root in a user namespace is unprivileged
 * on the host.
 */
export const unlessUserNamespace =
  (check: Check): Check =>
  (pod) =>
    pod.spec.hostUsers === false ? undefined : check(pod);

const seLinux = (...types: string[]): Check =>
  forbiddenSetting(
    (s) => s.seLinuxOptions,
    (o) => !types.includes(o.type ?? "") || !!o.user || !!o.role,
    (who, options) => {
      const bad = sortedUnique(options.map((o) => o.type ?? "").filter((t) => !types.includes(t)));
      const what = [
        ...(bad.length ? [nounWithNames("type", bad)] : []),
        ...(options.some((o) => o.user) ? ["user may not be set"] : []),
        ...(options.some((o) => o.role) ? ["role may not be set"] : []),
      ];
      return {
        reason: "seLinuxOptions",
        detail: `${who} set forbidden securityContext.seLinuxOptions: ${what.join("; ")}`,
      };
    },
  );
const containerTypes = ["", "container_t", "container_init_t", "container_kvm_t"];

export const seccomp: Check = forbiddenSetting(
  (s) => s.seccompProfile?.type,
  (type) => !isDefaultOrLocal(type),
  (who, types) => ({
    reason: "seccompProfile",
    detail: `${who} must not set securityContext.seccompProfile.type to ${quoted(sortedUnique(types))}`,
  }),
);

/**
 * The seccomp check for policy versions before 1.19, in which seccomp profiles were set by
 * annotations.
 */
const seccompAnnotations: Check = ({ annotations, containers }) => {
  const keys = [
    "seccomp.security.alpha.kubernetes.io/pod",
    ...containers.map((c) => `container.seccomp.security.alpha.kubernetes.io/${c.name}`),
  ];
  const isAllowed = (value: string) =>
    value === "runtime/default" || value === "docker/default" || value.startsWith("localhost/");
  const bad = sortedUnique(
    keys
      .filter((k) => annotations[k] !== undefined && !isAllowed(annotations[k]))
      .map((k) => `${k}=${JSON.stringify(annotations[k])}`),
  );
  return bad.length
    ? {
        reason: "seccompProfile",
        detail: `forbidden ${pluralize("annotation", bad.length)} ${bad.join(", ")}`,
      }
    : undefined;
};

const sysctls =
  (...allowed: string[]): Check =>
  ({ spec }) => {
    const bad = (spec.securityContext?.sysctls ?? [])
      .map((s) => s.name)
      .filter((name) => !allowed.includes(name));
    return bad.length ? { reason: "forbidden sysctls", detail: bad.join(", ") } : undefined;
  };
const sysctlsV1_0 = [
  "kernel.shm_rmid_forced",
  "net.ipv4.ip_local_port_range",
  "net.ipv4.tcp_syncookies",
  "net.ipv4.ping_group_range",
  "net.ipv4.ip_unprivileged_port_start",
];
const sysctlsV1_27 = [...sysctlsV1_0, "net.ipv4.ip_local_reserved_ports"];
const keepalive = ["time", "intvl", "probes"].map((what) => `net.ipv4.tcp_keepalive_${what}`);
const sysctlsV1_29 = [...sysctlsV1_27, ...keepalive, "net.ipv4.tcp_fin_timeout"];
const sysctlsV1_32 = [...sysctlsV1_29, "net.ipv4.tcp_rmem", "net.ipv4.tcp_wmem"];

const hostProcess: Check = forbiddenSetting(
  (s) => s.windowsOptions?.hostProcess,
  (set) => set,
  (who) => ({
    reason: "hostProcess",
    detail: `${who} must not set securityContext.windowsOptions.hostProcess=true`,
  }),
);

/** Violations are reported in this order. */
export const baseline: readonly Rule[] = [
  { name: "appArmorProfile", versionedChecks: [[0, appArmor]] },
  { name: "capabilities", versionedChecks: [[0, capabilities]] },
  { name: "hostNamespaces", versionedChecks: [[0, hostNamespaces]] },
  { name: "hostPathVolumes", versionedChecks: [[0, hostPaths]] },
  { name: "hostPorts", versionedChecks: [[0, hostPorts]] },
  { name: "hostProbesAndHostLifecycle", versionedChecks: [[34, probedHosts]] },
  { name: "privileged", versionedChecks: [[0, privileged]] },
  {
    name: "procMount",
    versionedChecks: [
      [0, procMount],
      [35, unlessUserNamespace(procMount)],
    ],
  },
  {
    name: "seLinuxOptions",
    versionedChecks: [
      [0, seLinux(...containerTypes)],
      [31, seLinux(...containerTypes, "container_engine_t")],
    ],
  },
  {
    name: "seccompProfile",
    versionedChecks: [
      [0, seccompAnnotations],
      [19, seccomp],
    ],
  },
  {
    name: "sysctls",
    versionedChecks: [
      [0, sysctls(...sysctlsV1_0)],
      [27, sysctls(...sysctlsV1_27)],
      [29, sysctls(...sysctlsV1_29)],
      [32, sysctls(...sysctlsV1_32)],
      [
        37,
        sysctls(
          ...sysctlsV1_32,
          "net.ipv4.tcp_slow_start_after_idle",
          "net.ipv4.tcp_notsent_lowat",
        ),
      ],
    ],
  },
  { name: "windowsHostProcess", versionedChecks: [[0, hostProcess]] },
];

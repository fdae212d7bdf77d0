// The Baseline Pod Security Standard, which prevents known privilege escalations.
import { APP_ARMOR_ANNOTATION } from "../../../api/rules/apparmor.ts";
import { forbiddenSetting, named, namesOf, pluralize, quoted, setters, sorted } from "./messages.ts";
import type { Check, Rule } from "./rule.ts";

/** The allowed types of seccomp and AppArmor profiles. */
const isDefaultOrLocal = (type: string) => type === "RuntimeDefault" || type === "Localhost";

const appArmor: Check = (pod) => {
  const { who, values } = setters(
    pod,
    (s) => s.appArmorProfile?.type,
    (type) => !isDefaultOrLocal(type),
  );
  const annotations = Object.entries(pod.annotations)
    .filter(
      ([key, value]) => key.startsWith(APP_ARMOR_ANNOTATION) && value && value !== "runtime/default" && !value.startsWith("localhost/"),
    )
    .map(([key, value]) => `${key}=${JSON.stringify(value)}`);
  const all = [...sorted(values), ...sorted(annotations)];
  if (!all.length) return undefined;
  const offenders = [who, annotations.length ? pluralize("annotation", annotations.length) : ""].filter(Boolean);
  return {
    reason: pluralize("forbidden AppArmor profile", all.length),
    detail: `${offenders.join(" and ")} must not set AppArmor profile type to ${quoted(all)}`,
  };
};

const defaultCapabilities = new Set(
  "AUDIT_WRITE CHOWN DAC_OVERRIDE FOWNER FSETID KILL MKNOD NET_BIND_SERVICE SETFCAP SETGID SETPCAP SETUID SYS_CHROOT".split(" "),
);

const capabilities: Check = (pod) => {
  const forbiddenCapabilities = (c: (typeof pod.containers)[number]) =>
    (c.securityContext?.capabilities?.add ?? []).filter((n) => !defaultCapabilities.has(n));
  const containers = namesOf(pod, (c) => forbiddenCapabilities(c).length > 0);
  if (!containers.length) return undefined;
  const added = quoted(sorted(pod.containers.flatMap(forbiddenCapabilities)));
  return {
    reason: "non-default capabilities",
    detail: `${named("container", containers)} must not include ${added} in securityContext.capabilities.add`,
  };
};

const hostNamespaces: Check = ({ spec }) => {
  const shared = (["hostNetwork", "hostPID", "hostIPC"] as const).filter((key) => spec[key]).map((key) => `${key}=true`);
  return shared.length ? { reason: "host namespaces", detail: shared.join(", ") } : undefined;
};

const hostPaths: Check = ({ spec }) => {
  const volumes = (spec.volumes ?? []).filter((v) => v.hostPath).map((v) => v.name);
  return volumes.length ? { reason: "hostPath volumes", detail: named("volume", volumes) } : undefined;
};

const hostPorts: Check = (pod) => {
  const portsOf = (c: (typeof pod.containers)[number]) => (c.ports ?? []).flatMap((p) => (p.hostPort ? [String(p.hostPort)] : []));
  const containers = namesOf(pod, (c) => portsOf(c).length > 0);
  if (!containers.length) return undefined;
  const ports = sorted(pod.containers.flatMap(portsOf));
  const use = pluralize("uses", containers.length, "use");
  return {
    reason: "hostPort",
    detail: `${named("container", containers)} ${use} ${pluralize("hostPort", ports.length)} ${ports.join(", ")}`,
  };
};

/** Probes and hooks must not set a host, because the kubelet can reach addresses that the pod cannot. */
const probedHosts: Check = (pod) => {
  const hostsOf = (c: (typeof pod.containers)[number]) =>
    [c.livenessProbe, c.readinessProbe, c.startupProbe, c.lifecycle?.postStart, c.lifecycle?.preStop].flatMap((h) =>
      [h?.httpGet?.host, h?.tcpSocket?.host].filter((host) => !!host).map(String),
    );
  const containers = sorted(namesOf(pod, (c) => hostsOf(c).length > 0));
  if (!containers.length) return undefined;
  const hosts = sorted(pod.containers.flatMap(hostsOf));
  const what = pluralize("probe or lifecycle host", hosts.length);
  const use = pluralize("uses", containers.length, "use");
  return { reason: "probe or lifecycle host", detail: `${named("container", containers)} ${use} ${what} ${quoted(hosts)}` };
};

const privileged: Check = (pod) => {
  const containers = namesOf(pod, (c) => c.securityContext?.privileged === true);
  if (!containers.length) return undefined;
  return { reason: "privileged", detail: `${named("container", containers)} must not set securityContext.privileged=true` };
};

export const procMount: Check = (pod) => {
  const unmasked = (c: (typeof pod.containers)[number]) =>
    c.securityContext?.procMount !== undefined && c.securityContext.procMount !== "Default";
  const containers = namesOf(pod, unmasked);
  if (!containers.length) return undefined;
  const types = quoted(sorted(pod.containers.filter(unmasked).map((c) => c.securityContext!.procMount!)));
  return { reason: "procMount", detail: `${named("container", containers)} must not set securityContext.procMount to ${types}` };
};

/** Skips a check for pods with `hostUsers: false`, because root in a user namespace is unprivileged on the host. */
export const unlessUserNamespace =
  (check: Check): Check =>
  (pod) =>
    pod.spec.hostUsers === false ? undefined : check(pod);

const seLinux = (...types: string[]): Check =>
  forbiddenSetting(
    (s) => s.seLinuxOptions,
    (o) => !types.includes(o.type ?? "") || !!o.user || !!o.role,
    (who, options) => {
      const bad = sorted(options.map((o) => o.type ?? "").filter((t) => !types.includes(t)));
      const what = [
        ...(bad.length ? [named("type", bad)] : []),
        ...(options.some((o) => o.user) ? ["user may not be set"] : []),
        ...(options.some((o) => o.role) ? ["role may not be set"] : []),
      ];
      return { reason: "seLinuxOptions", detail: `${who} set forbidden securityContext.seLinuxOptions: ${what.join("; ")}` };
    },
  );
const containerTypes = ["", "container_t", "container_init_t", "container_kvm_t"];

export const seccomp: Check = forbiddenSetting(
  (s) => s.seccompProfile?.type,
  (type) => !isDefaultOrLocal(type),
  (who, types) => ({
    reason: "seccompProfile",
    detail: `${who} must not set securityContext.seccompProfile.type to ${quoted(sorted(types))}`,
  }),
);

/** The seccomp check for policy versions before 1.19, in which seccomp profiles were set by annotations. */
const seccompAnnotations: Check = ({ annotations, containers }) => {
  const keys = [
    "seccomp.security.alpha.kubernetes.io/pod",
    ...containers.map((c) => `container.seccomp.security.alpha.kubernetes.io/${c.name}`),
  ];
  const isAllowed = (value: string) => value === "runtime/default" || value === "docker/default" || value.startsWith("localhost/");
  const bad = sorted(
    keys.filter((k) => annotations[k] !== undefined && !isAllowed(annotations[k])).map((k) => `${k}=${JSON.stringify(annotations[k])}`),
  );
  return bad.length
    ? { reason: "seccompProfile", detail: `forbidden ${pluralize("annotation", bad.length)} ${bad.join(", ")}` }
    : undefined;
};

const sysctls =
  (...allowed: string[]): Check =>
  ({ spec }) => {
    const bad = (spec.securityContext?.sysctls ?? []).map((s) => s.name).filter((name) => !allowed.includes(name));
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
  (who) => ({ reason: "hostProcess", detail: `${who} must not set securityContext.windowsOptions.hostProcess=true` }),
);

/** Violations are reported in this order. */
export const baseline: readonly Rule[] = [
  { name: "appArmorProfile", since: [[0, appArmor]] },
  { name: "capabilities", since: [[0, capabilities]] },
  { name: "hostNamespaces", since: [[0, hostNamespaces]] },
  { name: "hostPathVolumes", since: [[0, hostPaths]] },
  { name: "hostPorts", since: [[0, hostPorts]] },
  { name: "hostProbesAndHostLifecycle", since: [[34, probedHosts]] },
  { name: "privileged", since: [[0, privileged]] },
  {
    name: "procMount",
    since: [
      [0, procMount],
      [35, unlessUserNamespace(procMount)],
    ],
  },
  {
    name: "seLinuxOptions",
    since: [
      [0, seLinux(...containerTypes)],
      [31, seLinux(...containerTypes, "container_engine_t")],
    ],
  },
  {
    name: "seccompProfile",
    since: [
      [0, seccompAnnotations],
      [19, seccomp],
    ],
  },
  {
    name: "sysctls",
    since: [
      [0, sysctls(...sysctlsV1_0)],
      [27, sysctls(...sysctlsV1_27)],
      [29, sysctls(...sysctlsV1_29)],
      [32, sysctls(...sysctlsV1_32)],
      [37, sysctls(...sysctlsV1_32, "net.ipv4.tcp_slow_start_after_idle", "net.ipv4.tcp_notsent_lowat")],
    ],
  },
  { name: "windowsHostProcess", since: [[0, hostProcess]] },
];

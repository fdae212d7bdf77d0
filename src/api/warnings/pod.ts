// Warnings for pods and pod templates (k8s.io/kubernetes/pkg/api/pod/warnings.go).

import { duplicateIndexes } from "../equal.ts";
import type * as core from "../gen/core/v1.ts";
import type * as metaV1 from "../gen/meta/v1.ts";
import { isWholeQuantity } from "../quantity.ts";
import {
  APP_ARMOR_ANNOTATION,
  APP_ARMOR_DEPRECATION,
  appArmorProfileFromAnnotation,
} from "../rules/apparmor.ts";
import { ipWarnings } from "./addresses.ts";
import { labelDeprecationMessage, nodeSelectorTermWarnings } from "./node-labels.ts";
import { overlappingPathWarnings } from "./paths.ts";

type AnyContainer = core.Container | core.EphemeralContainer;
/** A container and its field path. */
type ContainerWithPath = readonly [container: AnyContainer, field: string];

const annotations: Readonly<Record<string, string>> = {
  "scheduler.alpha.kubernetes.io/critical-pod":
    'non-functional in v1.16+; use the "priorityClassName" field instead',
  "security.alpha.kubernetes.io/sysctls":
    'non-functional in v1.11+; use the "sysctls" field instead',
  "security.alpha.kubernetes.io/unsafe-sysctls":
    'non-functional in v1.11+; use the "sysctls" field instead',
};

const SECCOMP = 'non-functional in v1.27+; use the "seccompProfile" field instead';

/** The deprecation status of each volume plugin. */
const plugins: Readonly<Record<string, string>> = {
  photonPersistentDisk: "deprecated in v1.11, non-functional in v1.16+",
  gitRepo: "deprecated in v1.11, and disabled by default in v1.33+",
  scaleIO: "deprecated in v1.16, non-functional in v1.22+",
  flocker: "deprecated in v1.22, non-functional in v1.25+",
  storageos: "deprecated in v1.22, non-functional in v1.25+",
  quobyte: "deprecated in v1.22, non-functional in v1.25+",
  glusterfs: "deprecated in v1.25, non-functional in v1.26+",
  cephfs: "deprecated in v1.28, non-functional in v1.31+",
  rbd: "deprecated in v1.28, non-functional in v1.31+",
};

const isDeprecated = (type: string) => Object.hasOwn(plugins, type);
const displayName = (plugin: string) => (plugin === "storageos" ? "storageOS" : plugin);

/** Returns a warning for each deprecated volume plugin in `names` that the volume source uses. */
export function pluginWarnings(source: object, field: string, names: readonly string[]): string[] {
  const warnings: string[] = [];
  for (const name of names)
    if (name in source) warnings.push(`${field}.${displayName(name)}: ${plugins[name]}`);
  return warnings;
}

/** Warns about fractional bytes: "100m" of memory is a tenth of a byte. */
function addFractionalByteWarning(
  warnings: string[],
  amounts: Record<string, string> | undefined,
  field: string,
  name: string,
): void {
  const amount = amounts?.[name];
  if (amount !== undefined && !isWholeQuantity(amount))
    warnings.push(
      `${field}[${name}]: fractional byte value ${JSON.stringify(amount)} is invalid, must be an integer`,
    );
}

const byteResources = ["memory", "ephemeral-storage"];

const duplicateWarnings = (
  values: readonly string[],
  warnAbout: (i: number, value: string) => string,
): string[] => [...duplicateIndexes(values)].map((i) => warnAbout(i, values[i]!));

function containersOf(spec: core.PodSpec, field: string): ContainerWithPath[] {
  const all: ContainerWithPath[] = [];
  for (const key of ["initContainers", "containers", "ephemeralContainers"] as const)
    spec[key]?.forEach((c: AnyContainer, i) => all.push([c, `${field}.${key}[${i}]`]));
  return all;
}

/** Warns about a variable that shadows an earlier one of the same name without referring to it. */
function addEnvWarnings(warnings: string[], list: readonly core.EnvVar[], field: string): void {
  const seen = new Set<string>();
  list.forEach(({ name, value = "", valueFrom }, i) => {
    const hides =
      seen.has(name) && (valueFrom || value === `$(${name})` || !value.includes(`$(${name})`));
    if (hides)
      warnings.push(
        `${field}.env[${i}]: hides previous definition of ${JSON.stringify(name)}, which may be dropped when using apply`,
      );
    seen.add(name);
  });
}

/**
 * Limits the port comparison, which is quadratic in the number of ports. A response cannot carry
 * this many warnings anyway.
 */
const MAX_PORT_WARNINGS = 100;

function addPortWarnings(warnings: string[], containers: readonly ContainerWithPath[]): void {
  const all: { port: core.ContainerPort; field: string }[] = [];
  for (const [c, field] of containers)
    c.ports?.forEach((port, i) => all.push({ port, field: `${field}.ports[${i}]` }));
  const byNumber = new Map<string, typeof all>();
  all.forEach(({ port: p, field }) => {
    if (warnings.length > MAX_PORT_WARNINGS) return;
    if (p.hostIP && !p.hostPort)
      warnings.push(
        `${field}: hostIP set without hostPort: {Name:${p.name ?? ""} HostPort:0 ContainerPort:${p.containerPort} Protocol:${p.protocol ?? ""} HostIP:${p.hostIP}}`,
      );
    const key = `${p.containerPort}/${p.protocol}`;
    const earlier = byNumber.get(key) ?? [];
    for (const { port: o, field: other } of earlier) {
      const [ip, otherIp] = [p.hostIP ?? "", o.hostIP ?? ""];
      const [port, otherPort] = [p.hostPort ?? 0, o.hostPort ?? 0];
      if (ip === otherIp && port === otherPort)
        warnings.push(`${field}: duplicate port definition with ${other}`);
      else if (!port || !otherPort)
        warnings.push(`${field}: overlapping port definition with ${other}`);
      else if (port === otherPort && (ip === "") !== (otherIp === ""))
        warnings.push(`${field}: dangerously ambiguous port definition with ${other}`);
    }
    if (earlier.length < MAX_PORT_WARNINGS) byNumber.set(key, [...earlier, { port: p, field }]);
  });
  const byName = new Map<string, string>();
  all.forEach(({ port: { name }, field }) => {
    if (!name) return;
    const other = byName.get(name);
    if (other === undefined) return void byName.set(name, field);
    warnings.push(
      `${field}: duplicate port name ${JSON.stringify(name)} with ${other}, services and probes that select ports by name will use ${other}`,
    );
  });
}

const nullSelectorWarning = (field: string) =>
  `${field}.labelSelector: a null labelSelector results in matching no pod`;

function affinityWarnings({ affinity: a }: core.PodSpec, field: string): string[] {
  const [required, preferred] = [
    "requiredDuringSchedulingIgnoredDuringExecution",
    "preferredDuringSchedulingIgnoredDuringExecution",
  ] as const;
  const pods = (["podAffinity", "podAntiAffinity"] as const).flatMap((kind) => [
    ...(a?.[kind]?.[required] ?? []).flatMap((t, i) =>
      t.labelSelector ? [] : [nullSelectorWarning(`${field}.affinity.${kind}.${required}[${i}]`)],
    ),
    ...(a?.[kind]?.[preferred] ?? []).flatMap((t, i) =>
      t.podAffinityTerm?.labelSelector
        ? []
        : [nullSelectorWarning(`${field}.affinity.${kind}.${preferred}[${i}].podAffinityTerm`)],
    ),
  ]);
  return pods;
}

function nodeConstraintWarnings(
  { nodeSelector = {}, affinity: a, topologySpreadConstraints: spread = [] }: core.PodSpec,
  field: string,
): string[] {
  const at = `${field}.affinity.nodeAffinity`;
  const n = a?.nodeAffinity;
  return [
    ...Object.keys(nodeSelector).flatMap((key) => {
      const why = labelDeprecationMessage(key);
      return why ? [`${field}.nodeSelector[${key}]: ${why}`] : [];
    }),
    ...(n?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms ?? []).flatMap(
      (term, i) =>
        nodeSelectorTermWarnings(
          term,
          `${at}.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms[${i}]`,
        ),
    ),
    ...(n?.preferredDuringSchedulingIgnoredDuringExecution ?? []).flatMap(({ preference }, i) =>
      nodeSelectorTermWarnings(
        preference,
        `${at}.preferredDuringSchedulingIgnoredDuringExecution[${i}].preference`,
        true,
      ),
    ),
    ...spread.flatMap(({ topologyKey, labelSelector }, i) => {
      const where = `${field}.topologySpreadConstraints[${i}]`;
      const why = labelDeprecationMessage(topologyKey);
      return [
        ...(why ? [`${where}.topologyKey: ${topologyKey} is ${why}`] : []),
        ...(labelSelector ? [] : [nullSelectorWarning(where)]),
      ];
    }),
  ];
}

/** Warns about annotations that fields have replaced, or that have no effect. */
function annotationWarnings(
  warnings: string[],
  given: Record<string, string>,
  spec: core.PodSpec,
  all: readonly ContainerWithPath[],
  root: string,
): void {
  if (!Object.keys(given).some((key) => key.includes(".kubernetes.io/"))) return;
  const warnAbout = (key: string, why: string) => {
    if (key in given) warnings.push(`${root}metadata.annotations[${key}]: ${why}`);
  };
  const podContext = spec.securityContext ?? {};
  for (const [key, why] of Object.entries(annotations)) warnAbout(key, why);
  if (!podContext.seccompProfile) warnAbout("seccomp.security.alpha.kubernetes.io/pod", SECCOMP);
  const podProfile = JSON.stringify(podContext.appArmorProfile);
  for (const [{ name, securityContext: containerContext = {} }] of all) {
    if (!containerContext.seccompProfile)
      warnAbout(`container.seccomp.security.alpha.kubernetes.io/${name}`, SECCOMP);
    const appArmorKey = APP_ARMOR_ANNOTATION + name;
    const matchesField =
      podProfile !== undefined &&
      JSON.stringify(appArmorProfileFromAnnotation(given[appArmorKey] ?? "")) === podProfile;
    if (!containerContext.appArmorProfile && !matchesField)
      warnAbout(appArmorKey, APP_ARMOR_DEPRECATION);
  }
}

function addVolumeWarnings(warnings: string[], list: readonly core.Volume[], field: string): void {
  list.forEach((v, i) => {
    warnings.push(...pluginWarnings(v, `${field}[${i}]`, Object.keys(v).filter(isDeprecated)));
    if (v.ephemeral)
      warnings.push(
        ...claimWarnings(
          v.ephemeral.volumeClaimTemplate?.spec,
          `${field}[${i}].ephemeral.volumeClaimTemplate.spec`,
        ),
      );
  });
  for (const text of overlappingPathWarnings(list)) warnings.push(text);
}

const pullSecretWarnings = (
  list: readonly core.LocalObjectReference[],
  field: string,
): string[] => [
  ...duplicateWarnings(
    list.map(({ name = "" }) => name),
    (i, name) => `${field}[${i}].name: duplicate name ${JSON.stringify(name)}`,
  ),
  ...list.flatMap(({ name }, i) => (name ? [] : [`${field}[${i}].name: invalid empty name ""`])),
];

/** @param root a template's path with a trailing dot; "" for a pod */
export function podWarnings(
  spec: core.PodSpec | undefined,
  meta: metaV1.ObjectMeta | undefined,
  root = "",
): string[] {
  if (!spec) return [];
  const field = `${root}spec`;
  const all = containersOf(spec, field);
  const {
    hostAliases,
    imagePullSecrets,
    overhead,
    terminationGracePeriodSeconds: grace,
    dnsConfig,
  } = spec;
  const warnings: string[] = [];
  const add = (texts: readonly string[]) => {
    for (const text of texts) warnings.push(text);
  };
  if (spec.nodeSelector || spec.affinity || spec.topologySpreadConstraints)
    add([...nodeConstraintWarnings(spec, field), ...affinityWarnings(spec, field)]);
  if (meta?.annotations) annotationWarnings(warnings, meta.annotations, spec, all, root);
  if (spec.volumes) addVolumeWarnings(warnings, spec.volumes, `${field}.volumes`);
  const ips = hostAliases?.map(({ ip }) => ip);
  if (ips)
    add(
      duplicateWarnings(
        ips,
        (i, ip) => `${field}.hostAliases[${i}].ip: duplicate ip ${JSON.stringify(ip)}`,
      ),
    );
  if (imagePullSecrets) add(pullSecretWarnings(imagePullSecrets, `${field}.imagePullSecrets`));
  if (overhead)
    for (const name of byteResources)
      addFractionalByteWarning(warnings, overhead, `${field}.overhead`, name);
  for (const [c, at] of all) {
    for (const name of byteResources) {
      addFractionalByteWarning(warnings, c.resources?.limits, `${at}.resources.limits`, name);
      addFractionalByteWarning(warnings, c.resources?.requests, `${at}.resources.requests`, name);
    }
    if (c.env) addEnvWarnings(warnings, c.env, at);
  }
  addPortWarnings(warnings, all);
  if (grace !== undefined && grace < 0)
    warnings.push(
      `${field}.terminationGracePeriodSeconds: must be >= 0; negative values are invalid and will be treated as 1`,
    );
  dnsConfig?.nameservers?.forEach((ip, i) =>
    add(ipWarnings(`${field}.dnsConfig.nameservers[${i}]`, ip)),
  );
  ips?.forEach((ip, i) => add(ipWarnings(`${field}.hostAliases[${i}].ip`, ip)));
  return warnings;
}

export function claimWarnings(
  spec: core.PersistentVolumeClaimSpec | undefined,
  field: string,
): string[] {
  const warnings: string[] = [];
  for (const part of ["requests", "limits"] as const)
    addFractionalByteWarning(
      warnings,
      spec?.resources?.[part],
      `${field}.resources.${part}`,
      "storage",
    );
  return warnings;
}

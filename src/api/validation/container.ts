// Validates the containers of a pod.
import type * as core from "../gen/core/v1.ts";
import { dns1123Label } from "../names.ts";
import type { Errors } from "./errors.ts";
import { validateResourceRequirements } from "./quantities.ts";
import {
  INVALID_ENV_VAR_NAME_MESSAGE,
  isEnvVarName,
  validateEnvFrom,
  validateFieldRef,
  validateKeyRef,
  validateResourceFieldRef,
} from "./references.ts";
import { validateContainerSecurityContext } from "./security-context.ts";
import { validateVolumeDevices, validateVolumeMounts } from "./volume.ts";

/** A port's name: IANA_SVC_NAME (RFC 6335). */
function portName(name: string): string[] {
  const errors: string[] = [];
  if (name.length > 15) errors.push("must be no more than 15 characters");
  if (!/^[-a-z0-9]+$/.test(name))
    errors.push("must contain only alpha-numeric characters (a-z, 0-9), and hyphens (-)");
  if (!/[a-z]/.test(name)) errors.push("must contain at least one letter (a-z)");
  if (name.includes("--")) errors.push("must not contain consecutive hyphens");
  if (name.startsWith("-") || name.endsWith("-"))
    errors.push("must not begin or end with a hyphen");
  return errors;
}

export function validatePortNumOrName(
  value: number | string | undefined,
  field: string,
  errors: Errors,
): void {
  if (typeof value === "string") errors.invalidEach(field, value, portName(value));
  else errors.checkPort(field, value);
}

function validatePorts(
  list: readonly core.ContainerPort[] | undefined,
  field: string,
  errors: Errors,
): void {
  const names = new Set<string>();
  (list ?? []).forEach((p, i) => {
    const at = `${field}[${i}]`;
    if (p.name) {
      const problems = portName(p.name);
      errors.invalidEach(`${at}.name`, p.name, problems);
      if (problems.length === 0 && names.has(p.name)) errors.duplicate(`${at}.name`, p.name);
      names.add(p.name);
    }
    if (!p.containerPort) errors.required(`${at}.containerPort`);
    else errors.checkPort(`${at}.containerPort`, p.containerPort);
    if (p.hostPort) errors.checkPort(`${at}.hostPort`, p.hostPort);
  });
}

/** Validates a fileKeyRef: a variable from a file that an earlier container has written. */
function validateFileKeyRef(
  ref: core.FileKeySelector,
  volumes: ReadonlyMap<string, core.Volume>,
  field: string,
  errors: Errors,
): void {
  for (const key of ["key", "volumeName", "path"] as const)
    if (!ref[key]) errors.required(`${field}.${key}`);
  if (ref.key && !isEnvVarName(ref.key))
    errors.invalid(`${field}.key`, ref.key, INVALID_ENV_VAR_NAME_MESSAGE);
  if (ref.path?.split("/").includes(".."))
    errors.invalid(`${field}.path`, ref.path, "must not contain '..'");
  if (ref.volumeName)
    errors.invalidEach(`${field}.volumeName`, ref.volumeName, dns1123Label(ref.volumeName));
  const volume = volumes.get(ref.volumeName);
  if (!volume) errors.notFound(`${field}.volumeName`, ref.volumeName);
  else if (!volume.emptyDir)
    errors.invalid(
      `${field}.volumeName`,
      ref.volumeName,
      "referenced volume must be of type emptyDir",
    );
}

function validateEnv(
  list: readonly core.EnvVar[] | undefined,
  volumes: ReadonlyMap<string, core.Volume>,
  field: string,
  errors: Errors,
): void {
  (list ?? []).forEach((e, i) => {
    const at = `${field}[${i}]`;
    if (!e.name) errors.required(`${at}.name`);
    else if (!isEnvVarName(e.name))
      errors.invalid(`${at}.name`, e.name, INVALID_ENV_VAR_NAME_MESSAGE);
    const from = e.valueFrom;
    if (!from) return;
    const sources = Object.keys(from);
    if (sources.length === 0)
      errors.invalid(
        `${at}.valueFrom`,
        "",
        errors.gates.allEnabled("EnvFiles")
          ? "must specify one of: `fieldRef`, `resourceFieldRef`, `configMapKeyRef`, `secretKeyRef` or `fileKeyRef`"
          : "must specify one of: `fieldRef`, `resourceFieldRef`, `configMapKeyRef` or `secretKeyRef`",
      );
    else if (e.value)
      errors.invalid(`${at}.valueFrom`, "", "may not be specified when `value` is not empty");
    else if (sources.length > 1)
      errors.invalid(`${at}.valueFrom`, "", "may not have more than one field specified at a time");
    if (from.fieldRef) validateFieldRef(from.fieldRef, `${at}.valueFrom.fieldRef`, errors);
    if (from.resourceFieldRef)
      validateResourceFieldRef(from.resourceFieldRef, `${at}.valueFrom.resourceFieldRef`, errors);
    if (from.fileKeyRef)
      validateFileKeyRef(from.fileKeyRef, volumes, `${at}.valueFrom.fileKeyRef`, errors);
    for (const key of ["configMapKeyRef", "secretKeyRef"] as const) {
      const ref = from[key];
      if (ref) validateKeyRef(ref, `${at}.valueFrom.${key}`, errors);
    }
  });
}

type Handler = core.ProbeHandler | core.LifecycleHandler;

function validateHandler(h: Handler, field: string, errors: Errors): void {
  const kinds = (["exec", "httpGet", "tcpSocket", "grpc", "sleep"] as const).filter(
    (k) => (h as Record<string, unknown>)[k] !== undefined,
  );
  if (kinds.length === 0) errors.required(field, "must specify a handler type");
  for (const k of kinds.slice(1)) {
    errors.forbidden(`${field}.${k}`, "may not specify more than 1 handler type");
    errors.skip(`${field}.${k}`);
  }
  validateAction({ [kinds[0] ?? ""]: h[kinds[0] as keyof Handler] }, field, errors);
}

/** If several handlers are set, only the first is validated. */
function validateAction(h: Handler, field: string, errors: Errors): void {
  if (h.exec && !h.exec.command?.length) errors.required(`${field}.exec.command`);
  if (h.httpGet) validatePortNumOrName(h.httpGet.port, `${field}.httpGet.port`, errors);
  (h.httpGet?.httpHeaders ?? []).forEach((header) => {
    if (!/^[-A-Za-z0-9]+$/.test(header.name))
      errors.invalid(
        `${field}.httpGet.httpHeaders`,
        header.name,
        "a valid HTTP header must consist of alphanumeric characters or '-' (e.g. 'X-Header-Name', regex used for validation is '[-A-Za-z0-9]+')",
      );
  });
  if (h.httpGet?.protocol === "HTTP2") {
    const { scheme, host } = h.httpGet;
    if (scheme !== "HTTP")
      errors.invalid(`${field}.httpGet.protocol`, "HTTP2", "is only supported with HTTP (H2C)");
    else if (host)
      errors.invalid(`${field}.httpGet.host`, host, 'must be empty when `protocol` is "HTTP2"');
  }
  if (h.tcpSocket) validatePortNumOrName(h.tcpSocket.port, `${field}.tcpSocket.port`, errors);
  const grpc = (h as core.ProbeHandler).grpc;
  if (grpc) errors.checkPort(`${field}.grpc.port`, grpc.port);
}

function validateProbe(
  p: core.Probe | undefined,
  field: string,
  errors: Errors,
  requiresSingleSuccess: boolean,
): void {
  if (!p) return;
  validateHandler(p, field, errors);
  for (const key of [
    "initialDelaySeconds",
    "timeoutSeconds",
    "periodSeconds",
    "successThreshold",
    "failureThreshold",
  ] as const)
    errors.nonNegative(`${field}.${key}`, p[key]);
  if (requiresSingleSuccess && p.successThreshold !== undefined && p.successThreshold !== 1)
    errors.invalid(`${field}.successThreshold`, p.successThreshold, "must be 1");
  if (p.terminationGracePeriodSeconds !== undefined && p.terminationGracePeriodSeconds <= 0) {
    errors.invalid(
      `${field}.terminationGracePeriodSeconds`,
      p.terminationGracePeriodSeconds,
      "must be greater than 0",
    );
  }
}

const resizable = ["cpu", "memory"];
const resizePolicies = ["NotRequired", "RestartContainer"];

/** Only the error for a duplicate resource includes the list index. */
function validateResizePolicy(
  list: readonly core.ContainerResizePolicy[] | undefined,
  podRestartPolicy: string,
  field: string,
  errors: Errors,
): void {
  const seen = new Set<string>();
  (list ?? []).forEach(({ resourceName, restartPolicy }, i) => {
    if (seen.has(resourceName)) errors.duplicate(`${field}[${i}]`, resourceName);
    seen.add(resourceName);
    for (const [value, supported] of [
      [resourceName, resizable],
      [restartPolicy, resizePolicies],
    ] as const) {
      if (!value) errors.required(field);
      else if (!supported.includes(value)) errors.notSupported(field, value, supported);
    }
    if (podRestartPolicy === "Never" && restartPolicy !== "NotRequired")
      errors.invalid(
        field,
        restartPolicy ?? "",
        `must be 'NotRequired' when ${errors.gates.has("InitContainerResize") ? "pod " : ""}\`restartPolicy\` is 'Never'`,
      );
  });
}

export interface ContainerContext {
  /** The pod's valid volumes, by name. */
  volumes: ReadonlyMap<string, core.Volume>;
  /** All volumes, including invalid ones. */
  allVolumes: ReadonlyMap<string, core.Volume>;
  /** The pod runs in a user namespace. */
  hasUserNamespace: boolean;
  /** The pod's restartPolicy. */
  restartPolicy: string;
  /** The pod's terminationGracePeriodSeconds. */
  gracePeriod: number;
  /** The container names in use so far. Each container adds its own. */
  names: Set<string>;
}

export function validateContainer(
  c: core.Container,
  field: string,
  context: ContainerContext,
  errors: Errors,
): void {
  if (!c.name) errors.required(`${field}.name`);
  else errors.invalidEach(`${field}.name`, c.name, dns1123Label(c.name));
  if (context.names.has(c.name)) errors.duplicate(`${field}.name`, c.name);
  if (c.name || !field.includes(".initContainers[")) context.names.add(c.name);
  if (!c.image) errors.required(`${field}.image`);
  validatePorts(c.ports, `${field}.ports`, errors);
  validateEnv(c.env, context.allVolumes, `${field}.env`, errors);
  validateEnvFrom(c.envFrom, `${field}.envFrom`, errors);
  validateVolumeMounts(c, context.volumes, `${field}.volumeMounts`, errors);
  validateVolumeDevices(c, context.volumes, `${field}.volumeDevices`, errors);
  validateResizePolicy(c.resizePolicy, context.restartPolicy, `${field}.resizePolicy`, errors);
  validateResourceRequirements(c.resources, `${field}.resources`, errors);
  if (c.securityContext)
    validateContainerSecurityContext(
      c.securityContext,
      context.hasUserNamespace,
      `${field}.securityContext`,
      errors,
    );
}

/** Validates the probes and lifecycle hooks of a regular container or a sidecar. */
export function validateProbesAndHooks(
  c: core.Container,
  field: string,
  { gracePeriod }: ContainerContext,
  errors: Errors,
): void {
  validateProbe(c.livenessProbe, `${field}.livenessProbe`, errors, true);
  validateProbe(c.readinessProbe, `${field}.readinessProbe`, errors, false);
  validateProbe(c.startupProbe, `${field}.startupProbe`, errors, true);
  const grace = c.readinessProbe?.terminationGracePeriodSeconds;
  if (grace !== undefined)
    errors.invalid(
      `${field}.readinessProbe.terminationGracePeriodSeconds`,
      grace,
      "must not be set for readinessProbes",
    );
  for (const key of ["postStart", "preStop"] as const) {
    const hook = c.lifecycle?.[key];
    if (!hook) continue;
    validateHandler(hook, `${field}.lifecycle.${key}`, errors);
    const seconds = hook.exec || hook.httpGet || hook.tcpSocket ? undefined : hook.sleep?.seconds;
    if (seconds !== undefined && (seconds < 0 || seconds > gracePeriod))
      errors.invalid(
        `${field}.lifecycle.${key}.sleep`,
        seconds,
        `must be non-negative and less than terminationGracePeriodSeconds (${gracePeriod})`,
      );
  }
}

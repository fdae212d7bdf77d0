// Validates pods and pod templates (k8s.io/kubernetes/pkg/apis/core/validation).

import { Buffer } from "../../platform/buffer.ts";
import type * as core from "../gen/core/v1.ts";
import { PartMemo } from "../known-parts.ts";
import { dns1123Label, dns1123Subdomain } from "../names.ts";
import { type ContainerContext, validateContainer, validateProbesAndHooks } from "./container.ts";
import { validateEphemeralContainers } from "./ephemeral.ts";
import type { Errors } from "./errors.ts";
import { validateAnnotations, validateLabels } from "./meta.ts";
import { validateAnnotationsMatchFields, validatePodAnnotations } from "./pod-annotations.ts";
import { validatePodResources } from "./pod-resources.ts";
import { validatePodRules } from "./pod-rules.ts";
import { validateOverhead } from "./quantities.ts";
import { validateRestarts } from "./restarts.ts";
import { validateTolerations } from "./tolerations.ts";
import { validateAffinity, validateTopologySpreadConstraints } from "./topology.ts";
import { validateVolumes } from "./volume.ts";
import { validateWindows } from "./windows.ts";

const validSpecs = new PartMemo();

export function validatePodSpec(spec: core.PodSpec, field: string, errors: Errors): void {
  if (validSpecs.get(spec, errors.gates)) return;
  const found = errors.list.length;
  checkPodSpec(spec, field, errors);
  if (errors.list.length === found) validSpecs.set(spec, errors.gates, true);
}

function checkPodSpec(spec: core.PodSpec, field: string, errors: Errors): void {
  const ephemeral = spec.ephemeralContainers;
  const context: ContainerContext = {
    volumes: validateVolumes(spec.volumes, `${field}.volumes`, errors),
    allVolumes: new Map(spec.volumes?.map((volume) => [volume.name, volume])),
    names: new Set(),
    hasUserNamespace: spec.hostUsers === false,
    restartPolicy: spec.restartPolicy ?? "Always",
    gracePeriod: spec.terminationGracePeriodSeconds ?? 30,
  };
  if (!spec.containers?.length) errors.required(`${field}.containers`);
  (spec.containers ?? []).forEach((c, i) => {
    validateContainer(c, `${field}.containers[${i}]`, context, errors);
    validateProbesAndHooks(c, `${field}.containers[${i}]`, context, errors);
  });
  (spec.initContainers ?? []).forEach((c, i) => {
    const at = `${field}.initContainers[${i}]`;
    validateContainer(c, at, context, errors);
    if (c.restartPolicy === "Always") return validateProbesAndHooks(c, at, context, errors);
    // Among init containers, only sidecars can have probes and hooks.
    for (const key of ["lifecycle", "livenessProbe", "readinessProbe", "startupProbe"] as const) {
      if (!c[key]) continue;
      errors.forbidden(
        `${at}.${key}`,
        "may not be set for init containers without restartPolicy=Always",
      );
      errors.skip(`${at}.${key}`);
    }
  });
  // An unnamed ephemeral container is reported as a duplicate of an unnamed init container. Two
  // unnamed init containers are not.
  if (spec.initContainers?.some(({ name }) => !name)) context.names.add("");
  validateEphemeralContainers(ephemeral, `${field}.ephemeralContainers`, context, errors);
  if (spec.nodeSelector) validateLabels(spec.nodeSelector, `${field}.nodeSelector`, errors);
  if (spec.serviceAccountName)
    errors.invalidEach(
      `${field}.serviceAccountName`,
      spec.serviceAccountName,
      dns1123Subdomain(spec.serviceAccountName),
    );
  if (spec.nodeName)
    errors.invalidEach(`${field}.nodeName`, spec.nodeName, dns1123Subdomain(spec.nodeName));
  if (spec.hostname)
    errors.invalidEach(`${field}.hostname`, spec.hostname, dns1123Label(spec.hostname));
  if (spec.subdomain)
    errors.invalidEach(`${field}.subdomain`, spec.subdomain, dns1123Label(spec.subdomain));
  validateHostnameOverride(spec, `${field}.hostnameOverride`, errors);
  if (spec.podNetwork !== undefined && !errors.gates.allEnabled("NetworkIsolatedPods"))
    errors.forbidden(`${field}.podNetwork`, "the NetworkIsolatedPods feature gate is disabled");
  if (spec.runtimeClassName !== undefined)
    errors.invalidEach(
      `${field}.runtimeClassName`,
      spec.runtimeClassName,
      dns1123Subdomain(spec.runtimeClassName),
    );
  if (spec.priorityClassName)
    errors.invalidEach(
      `${field}.priorityClassName`,
      spec.priorityClassName,
      dns1123Subdomain(spec.priorityClassName),
    );
  if (
    spec.activeDeadlineSeconds !== undefined &&
    (spec.activeDeadlineSeconds < 1 || spec.activeDeadlineSeconds > 2 ** 31 - 1)
  ) {
    errors.invalid(
      `${field}.activeDeadlineSeconds`,
      spec.activeDeadlineSeconds,
      "must be between 1 and 2147483647, inclusive",
    );
  }
  if (spec.overhead) validateOverhead(spec.overhead, `${field}.overhead`, errors);
  validatePodResources(spec, field, errors);
  validatePodRules(spec, field, errors);
  validateWindows(spec, field, errors);
  validateRestarts(spec, field, errors);
  validateTolerations(spec.tolerations, `${field}.tolerations`, errors);
  validateAffinity(spec.affinity, `${field}.affinity`, errors);
  validateTopologySpreadConstraints(
    spec.topologySpreadConstraints,
    `${field}.topologySpreadConstraints`,
    errors,
  );
}

/** The kernel's limit on the length of a hostname. */
const MAX_HOSTNAME = 64;

function validateHostnameOverride(
  { hostnameOverride: name, setHostnameAsFQDN, hostNetwork }: core.PodSpec,
  field: string,
  errors: Errors,
): void {
  if (name === undefined) return;
  if (setHostnameAsFQDN)
    errors.forbidden(field, "may not be specified when setHostnameAsFQDN is true");
  if (hostNetwork) errors.forbidden(field, "may not be specified when hostNetwork is true");
  if (Buffer.byteLength(name) > MAX_HOSTNAME) errors.tooLong(field, MAX_HOSTNAME);
  errors.invalidEach(field, name, dns1123Subdomain(name));
}

export function validatePodTemplateMetadata(
  { metadata, spec }: core.PodTemplateSpec,
  field: string,
  errors: Errors,
): void {
  validateLabels(metadata?.labels, `${field}.labels`, errors);
  validateAnnotations(metadata?.annotations, `${field}.annotations`, errors);
  if (spec) validatePodAnnotations(metadata?.annotations, spec, `${field}.annotations`, errors);
}

export function validatePodTemplate(
  t: core.PodTemplateSpec | undefined,
  field: string,
  errors: Errors,
): void {
  if (!t) return;
  validatePodTemplateMetadata(t, field, errors);
  if (t.spec?.ephemeralContainers?.length)
    errors.forbidden(
      `${field}.spec.ephemeralContainers`,
      "ephemeral containers not allowed in pod template",
    );
  if (!t.spec) return errors.required(`${field}.spec.containers`);
  validatePodSpec(t.spec, `${field}.spec`, errors);
  validateAnnotationsMatchFields(t.metadata?.annotations, t.spec, `${field}.spec`, errors);
}

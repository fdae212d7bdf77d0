// Defaults of pods and pod templates (k8s.io/kubernetes/pkg/apis/core/v1 defaults).

import type { FeatureGates } from "../features/gates.ts";
import type * as core from "../gen/core/v1.ts";
import { memo } from "../memo.ts";
import { InvalidReference, parseReference } from "../rules/image-reference.ts";
import { allContainers, initAndRegularContainers } from "../rules/pods.ts";
import { defaultPodResources } from "./pod-resources.ts";
import { defaultVolumeSource } from "./volume.ts";

/**
 * Always if the tag is latest or absent. IfNotPresent for other tags, digests and invalid
 * references.
 */
const pullPolicy = memo((image): core.PullPolicy => {
  try {
    return parseReference(image).tag === "latest" ? "Always" : "IfNotPresent";
  } catch (error) {
    if (error instanceof InvalidReference) return "IfNotPresent";
    throw error;
  }
});

function httpGet(action: core.HTTPGetAction | undefined): void {
  if (!action) return;
  action.path ||= "/";
  action.scheme ||= "HTTP";
}

function probe(p: core.Probe | undefined): void {
  if (!p) return;
  p.timeoutSeconds ||= 1;
  p.periodSeconds ||= 10;
  p.successThreshold ||= 1;
  p.failureThreshold ||= 3;
  httpGet(p.httpGet);
  if (p.grpc) p.grpc.service ??= "";
}

function fieldRef(ref: core.ObjectFieldSelector | undefined): void {
  if (ref) ref.apiVersion ||= "v1";
}

type AnyContainer = core.Container | core.EphemeralContainer;

function container(c: AnyContainer): void {
  c.imagePullPolicy ||= pullPolicy(c.image ?? "");
  c.terminationMessagePath ||= "/dev/termination-log";
  c.terminationMessagePolicy ||= "File";
  for (const p of c.ports ?? []) p.protocol ||= "TCP";
  for (const p of [c.livenessProbe, c.readinessProbe, c.startupProbe]) probe(p);
  httpGet(c.lifecycle?.postStart?.httpGet);
  httpGet(c.lifecycle?.preStop?.httpGet);
  for (const { valueFrom } of c.env ?? []) {
    fieldRef(valueFrom?.fieldRef);
    if (valueFrom?.fileKeyRef) valueFrom.fileKeyRef.optional ??= false;
  }
}

const MODE = 0o644;

function projection(p: core.VolumeProjection): void {
  if (p.serviceAccountToken) p.serviceAccountToken.expirationSeconds ??= 3600;
  for (const i of p.downwardAPI?.items ?? []) fieldRef(i.fieldRef);
}

function volume(v: core.Volume, gates: FeatureGates): void {
  if (Object.keys(v).length <= 1) v.emptyDir = {};
  if (v.secret) v.secret.defaultMode ??= MODE;
  if (v.configMap) v.configMap.defaultMode ??= MODE;
  if (v.downwardAPI) {
    v.downwardAPI.defaultMode ??= MODE;
    for (const i of v.downwardAPI.items ?? []) fieldRef(i.fieldRef);
  }
  if (v.projected) {
    v.projected.defaultMode ??= MODE;
    v.projected.sources?.forEach(projection);
  }
  defaultVolumeSource(v);
  if (v.image && gates.allEnabled("ImageVolume"))
    v.image.pullPolicy ||= pullPolicy(v.image.reference ?? "");
  if (v.ephemeral?.volumeClaimTemplate)
    v.ephemeral.volumeClaimTemplate.spec.volumeMode ??= "Filesystem";
}

/** Defaults that a pod and a template share. */
function podSpec(spec: core.PodSpec, gates: FeatureGates): void {
  spec.dnsPolicy ||= "ClusterFirst";
  spec.restartPolicy ||= "Always";
  spec.securityContext ??= {};
  spec.terminationGracePeriodSeconds ??= 30;
  spec.schedulerName ||= "default-scheduler";
  if (spec.serviceAccountName) spec.serviceAccount = spec.serviceAccountName;
  else if (spec.serviceAccount) spec.serviceAccountName = spec.serviceAccount;
  for (const c of allContainers(spec)) container(c);
  for (const v of spec.volumes ?? []) volume(v, gates);
}

/** Requests default to the limits. */
function requestsFromLimits(c: { resources?: core.ResourceRequirements }): void {
  const limits = c.resources?.limits;
  if (!limits) return;
  c.resources!.requests = { ...limits, ...c.resources!.requests };
}

/** Syncs podIP with the first of podIPs. If they differ, podIP wins. */
function addresses(status: core.PodStatus | undefined): void {
  if (!status) return;
  if (status.podIP && status.podIPs?.[0]?.ip !== status.podIP)
    status.podIPs = [{ ip: status.podIP }];
  else if (status.podIPs?.length) status.podIP = status.podIPs[0]!.ip;
}

export function setPodDefaults(p: core.Pod, gates: FeatureGates): void {
  addresses(p.status);
  podSpec(p.spec, gates);
  p.spec.enableServiceLinks ??= true;
  // Older pods may have a negative grace period.
  if (p.spec.terminationGracePeriodSeconds! < 0) p.spec.terminationGracePeriodSeconds = 1;
  for (const c of initAndRegularContainers(p.spec)) {
    requestsFromLimits(c);
    // Templates do not get this default, or they would always differ from their manifests.
    if (p.spec.hostNetwork) for (const port of c.ports ?? []) port.hostPort ||= port.containerPort;
  }
  // With PodLevelResourcesFixDefaulting, the registry applies these defaults after admission has
  // set the containers' resources.
  if (!gates.enabled("PodLevelResourcesFixDefaulting")) defaultPodResources(p.spec, gates);
}

export function defaultPodTemplate(t: core.PodTemplateSpec | undefined, gates: FeatureGates): void {
  if (t?.spec) podSpec(t.spec, gates);
}

// Finds the errors that prevent a pod from starting on a strict simulated node: a missing ConfigMap, Secret or key, or an unbound PVC.

import type * as core from "../../api/gen/core/v1.ts";
import { pvcNameOf } from "../../api/rules/pod-references.ts";
import { allContainers } from "../../api/rules/pods.ts";
import { notFound } from "../../api/status.ts";
import { ConfigError } from "../../pod/config-error.ts";
import { makeEnvironmentVariables } from "../../pod/env.ts";
import { verifyNonRoot } from "../../pod/non-root.ts";
import { usedVolumes } from "../../pod/volumes.ts";

/** The objects in the pod's namespace. */
export interface ReferencedObjects {
  configmap(name: string): core.ConfigMap | undefined;
  secret(name: string): core.Secret | undefined;
  claim(name: string): core.PersistentVolumeClaim | undefined;
}

export interface StartErrors {
  /** The messages of FailedMount events. */
  readonly mountErrors: readonly string[];
  /** By container, the message of its CreateContainerConfigError. */
  readonly configErrors: ReadonlyMap<string, string>;
}

type KeyProjection = Pick<core.ConfigMapProjection, "name" | "items" | "optional">;

function missingFrom(
  objects: ReferencedObjects,
  kind: "configmap" | "secret",
  { name = "", items = [], optional }: KeyProjection,
): string | undefined {
  if (optional) return undefined;
  const found: Pick<core.ConfigMap, "data" | "binaryData"> | undefined = objects[kind](name);
  if (!found) return `${kind} ${JSON.stringify(name)} not found`;
  const item = items.find(({ key }) => !Object.hasOwn({ ...found.data, ...found.binaryData }, key));
  return item && `references non-existent ${kind === "secret" ? "secret" : "config"} key: ${item.key}`;
}

function mountError(pod: core.Pod, volume: core.Volume, objects: ReferencedObjects): string | undefined {
  const claim = pvcNameOf(pod, volume);
  if (claim !== undefined) {
    const phase = objects.claim(claim)?.status?.phase;
    return phase === "Bound" ? undefined : `PVC ${pod.metadata.namespace}/${claim} is not bound`;
  }
  const directSource = { configMap: volume.configMap, secret: volume.secret && { ...volume.secret, name: volume.secret.secretName } };
  return [directSource, ...(volume.projected?.sources ?? [])]
    .map(({ configMap, secret }) =>
      configMap ? missingFrom(objects, "configmap", configMap) : secret && missingFrom(objects, "secret", secret),
    )
    .find(Boolean);
}

async function configError(pod: core.Pod, container: core.Container, objects: ReferencedObjects): Promise<string | undefined> {
  const absent = (resource: string, name: string) => Promise.reject(notFound({ resource }, name));
  // Skip fileKeyRef variables, because simulated containers never write env files.
  const env = container.env?.filter(({ valueFrom }) => !valueFrom?.fileKeyRef);
  try {
    await makeEnvironmentVariables(
      pod,
      { ...container, env },
      {
        configMap: async (name) => objects.configmap(name) ?? absent("configmap", name),
        secret: async (name) => objects.secret(name) ?? absent("secret", name),
        file: async () => "",
        addresses: { podIPs: [], hostIPs: [] },
        allocatable: { cpu: "0", memory: "0", "ephemeral-storage": "0" },
        services: {},
      },
    );
    // No image is pulled, so the image's USER is unknown and only runAsUser can be checked.
    verifyNonRoot(pod, container, container.securityContext?.runAsUser ?? pod.spec.securityContext?.runAsUser, {});
    return undefined;
  } catch (error) {
    if (error instanceof ConfigError) return error.message;
    throw error;
  }
}

export async function startErrorsOf(pod: core.Pod, objects: ReferencedObjects): Promise<StartErrors> {
  const mountErrors = usedVolumes(pod).flatMap((volume) => {
    const error = mountError(pod, volume, objects);
    return error ? [`MountVolume.SetUp failed for volume ${JSON.stringify(volume.name)} : ${error}`] : [];
  });
  const configErrors = new Map<string, string>();
  for (const container of allContainers(pod.spec)) {
    const error = await configError(pod, container, objects);
    if (error) configErrors.set(container.name, error);
  }
  return { mountErrors, configErrors };
}

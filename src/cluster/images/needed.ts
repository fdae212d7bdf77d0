// Finds the workloads that name an image, of which no container may exist at the moment.

import type * as core from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { normalizeReference } from "../../api/rules/image-reference.ts";
import { podTemplateOf } from "../../api/rules/references/objects.ts";
import * as resources from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { imageNameError } from "../../pod/image-name.ts";
import type { ListedImage } from "../../runtime/targets/target.ts";

/** Owners come before what they own, because only the first user of an image is reported. */
const workloads: readonly resources.Collection[] = [
  resources.deployments,
  resources.statefulSets,
  resources.daemonSets,
  resources.cronJobs,
  resources.replicationControllers,
  resources.replicaSets,
  resources.controllerRevisions,
  resources.jobs,
  resources.pods,
];

function imagesOf(of: resources.Collection, object: KubeObject): string[] {
  const { data, status } = object as {
    data?: { spec?: { template?: core.Pod } };
    status?: { phase?: string; completionTime?: string };
  };
  if (status?.completionTime || /^(Succeeded|Failed)$/.test(status?.phase ?? "")) return [];
  // A ControllerRevision has its template as a patch.
  const pod =
    data?.spec?.template ?? podTemplateOf(resources.withTypeMeta(of, object) as KubeObject);
  const {
    containers = [],
    initContainers = [],
    volumes = [],
  }: Partial<core.PodSpec> = pod?.spec ?? {};
  return [
    ...[...containers, ...initContainers].map(({ image }) => image),
    ...volumes.map(({ image }) => image?.reference),
  ].filter((name): name is string => Boolean(name));
}

function isNameOf({ id, names }: ListedImage, given: string): boolean {
  if (/^(sha256:)?[0-9a-f]{12,}$/.test(given))
    return id.includes(`:${given.replace("sha256:", "")}`);
  return !imageNameError(given) && names.includes(normalizeReference(given));
}

/** Returns a warning for each of the removed images that a pod, a template or a rollback needs. */
export async function neededImageWarnings(
  api: ApiTransport,
  removed: readonly ListedImage[],
): Promise<string[]> {
  const warnings = new Map<string, string>();
  for (const of of workloads)
    for (const object of (await api.list(of)).items)
      for (const name of imagesOf(of, object)) {
        const image = removed.find((each) => isNameOf(each, name));
        if (!image || warnings.has(image.id)) continue;
        const user = `the ${of.kind} ${resources.keyOf(object)}`;
        warnings.set(
          image.id,
          `${user} names ${name}, which was removed. Its pods, or a rollback to it, need that image built, loaded or pulled again`,
        );
      }
  return [...warnings.values()];
}

// Finds the workloads that name an image, of which no container may exist at the moment.

import type * as core from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { normalizeReference } from "../../api/rules/image-reference.ts";
import { podTemplateOf } from "../../api/rules/references/objects.ts";
import * as resources from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { imageNameError } from "../../pod/image-name.ts";
import { BUN_IMAGE } from "../../runtime/images/bun.ts";
import type { NodeImages } from "../../runtime/targets/target.ts";

const ID = /^(sha256:)?[0-9a-f]{12,}$/;

export const isImageId = (name: string): boolean => ID.test(name);

/** Whether one of `NamedImages.names` means the image that has this ID, tag or digest. */
export const refersTo = (name: string, reference: string): boolean =>
  ID.test(name)
    ? reference.startsWith(`sha256:${name.replace("sha256:", "")}`)
    : // With both tag and digest, the digest decides.
      reference === name.replace(/:[^:/@]+@/, "@");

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

/** A Job or a pod that has ended names none. */
function imagesOf(object: KubeObject): string[] {
  const { data, status } = object as {
    data?: { spec?: { template?: core.Pod } };
    status?: { phase?: string; completionTime?: string };
  };
  if (status?.completionTime || /^(Succeeded|Failed)$/.test(status?.phase ?? "")) return [];
  // A ControllerRevision has its template as a patch.
  const pod = data?.spec?.template ?? podTemplateOf(object);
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

/** The objects that can name an image, each with its kind. */
export async function listWorkloads(api: ApiTransport): Promise<KubeObject[]> {
  const lists = workloads.map(async (of) =>
    (await api.list(of)).items.map((object) => resources.withTypeMeta(of, object) as KubeObject),
  );
  return (await Promise.all(lists)).flat();
}

/** Whether an etcd key, without its prefix, is that of an object that can name an image. */
export const isWorkloadKey = (key: string): boolean =>
  /^(controllers|controllerrevisions|cronjobs|daemonsets|deployments|jobs|pods|replicasets|statefulsets)\//.test(
    key,
  );

/** The images that pods, templates and rollbacks name. */
export class NamedImages {
  /** The first user of each ID or normalized reference, such as "the CronJob default/nightly". */
  readonly #users = new Map<string, string>();

  /** IDs, which may be abbreviated, and normalized references. */
  get names(): Iterable<string> {
    return this.#users.keys();
  }

  constructor(objects: readonly KubeObject[]) {
    const rank = ({ kind }: KubeObject): number => workloads.findIndex((of) => of.kind === kind);
    for (const object of objects.toSorted((a, b) => rank(a) - rank(b)))
      for (const given of imagesOf(object)) {
        const name = ID.test(given) || imageNameError(given) ? given : normalizeReference(given);
        if (!this.#users.has(name))
          this.#users.set(name, `the ${object.kind} ${resources.keyOf(object)}`);
      }
  }

  /** Returns a user of exactly this normalized reference. */
  userOf(reference: string): string | undefined {
    return this.#users.get(reference);
  }

  /** Returns a user of each of a node's images that has one, by the image's ID. */
  async usersOn(node: Pick<NodeImages, "list" | "find">): Promise<Map<string, string>> {
    const images = await node.list();
    const byName = new Map(images.flatMap(({ id, names }) => names.map((name) => [name, id])));
    const users = new Map<string, string>();
    for (const [name, user] of this.#users) {
      let id = byName.get(name);
      // A list does not have the ID that a restored image had before.
      if (ID.test(name))
        id = (images.find((image) => refersTo(name, image.id)) ?? (await node.find(name)))?.id;
      // A list has no digests.
      else if (name.includes("@") && !imageNameError(name)) id = (await node.find(name))?.id;
      if (id && !users.has(id)) users.set(id, user);
    }
    return users;
  }
}

/**
 * Says why removing a name or an ID would keep a pod from starting, if it would.
 * @param named undefined if the workloads are not known
 */
export async function removalRefusal(
  name: string,
  nodes: Iterable<Pick<NodeImages, "list" | "find">>,
  { usedIds, named }: { usedIds: ReadonlySet<string>; named: NamedImages | undefined },
): Promise<string | undefined> {
  for (const node of nodes) {
    const id = (await node.find(name))?.id;
    if (id === undefined) continue;
    const names = (await node.list()).find((image) => image.id === id)?.names ?? [];
    // The runtime itself refuses a built-in image.
    if (names.includes(BUN_IMAGE)) continue;
    const tags = names.filter((each) => !each.includes("@"));
    const isId = id.startsWith(name.startsWith("sha256:") ? name : `sha256:${name}`);
    // Removing one of several tags leaves the image, but not for a pod that has this tag.
    const leavesImage = !isId && tags.length > 1 && tags.includes(normalizeReference(name));
    if (usedIds.has(id) && !(leavesImage && named))
      return "a container uses this image, and could not start again without it; delete its pod, or add --force";
    const user = leavesImage
      ? named?.userOf(normalizeReference(name))
      : (await named?.usersOn(node))?.get(id);
    if (user)
      return `${user} names this image, and could not start a container without it; change or delete that object, or add --force`;
  }
  return undefined;
}

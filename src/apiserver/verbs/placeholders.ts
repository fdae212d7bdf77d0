// A placeholder is a default Service that readers find, and whose name is nevertheless free for a
// user's Service and Endpoints. Other default objects give way only to a write that has failed.
import type { KubeObject } from "../../api/object.ts";
import {
  DEFAULTS_MANAGER,
  isUnchangedDefault,
  PLACEHOLDER_LABEL,
} from "../../api/rules/default-objects.ts";
import { isConflict, isNotFound, StatusError } from "../../api/status.ts";
import type { Target } from "../../client/transport.ts";
import { pollUntil } from "../../platform/time/wait.ts";
import { loopbackUser } from "../model/request.ts";
import { remove } from "../registry/delete.ts";
import type { Registry } from "../registry/registry.ts";
import type { Entry } from "../storage/entry.ts";
import { objectKey } from "../storage/keys.ts";
import { createInstead, type UserWrite } from "./default-objects.ts";

const NAMESPACE = "kube-system";

/** Milliseconds that the Endpoints controller gets to notice a deleted Service. */
const CONTROLLER_TIMEOUT = 2000;

type Plural = "services" | "endpoints";

export const mayBePlaceholder = ({ namespace, group, resource, subresource }: Target): boolean =>
  namespace === NAMESPACE &&
  !group &&
  !subresource &&
  (resource === "services" || resource === "endpoints");

/** The Endpoints controller copies the label from the Service. */
const hasLabel = (object: KubeObject | undefined): boolean =>
  object?.metadata.labels?.[PLACEHOLDER_LABEL] === "true";

async function findLabeled(
  { resources }: Registry,
  plural: Plural,
  name: string,
): Promise<KubeObject | undefined> {
  const { storage, watchCache } = resources.mustFind("", "v1", plural);
  const object = (await storage.get(watchCache, objectKey(NAMESPACE, name)))?.object;
  return hasLabel(object) ? object : undefined;
}

/** A Service that the user has changed is the user's, and so are its Endpoints. */
const isEdited = (service: KubeObject | undefined): boolean =>
  service !== undefined && !isUnchangedDefault(service);

/**
 * Whether a client reads an object to decide how to write it. Helm refuses one that exists without
 * its labels, and `kubectl apply --prune` deletes one whose UID is not the one that it read.
 */
export const readsBeforeWrite = (header: (name: string) => string | undefined): boolean =>
  /^Helm\//.test(header("user-agent") ?? "") ||
  /^kubectl (apply|diff|replace)$/.test(header("kubectl-command") ?? "");

/** @param object a Service or Endpoints */
export const isPlaceholder = async (registry: Registry, object: KubeObject): Promise<boolean> =>
  hasLabel(object) && !isEdited(await findLabeled(registry, "services", object.metadata.name!));

/** @param service undefined if a concurrent request has deleted it */
async function removeWithEndpoints(
  registry: Registry,
  name: string,
  service: KubeObject | undefined,
): Promise<void> {
  const removeUnchanged = (plural: Plural, { metadata }: KubeObject): Promise<unknown> =>
    remove(
      registry,
      registry.resources.mustFind("", "v1", plural),
      { user: loopbackUser, skipAdmission: true },
      NAMESPACE,
      name,
      { preconditions: { resourceVersion: metadata.resourceVersion } },
    ).catch((error: unknown) => {
      // A concurrent request may have deleted or replaced it.
      if (!isNotFound(error) && !isConflict(error)) throw error;
    });
  if (service) await removeUnchanged("services", service);
  // The controller deletes any Endpoints of this name, so it has to act before the user's exist.
  await pollUntil(async () => !(await findLabeled(registry, "endpoints", name)), {
    interval: 10,
    timeout: CONTROLLER_TIMEOUT,
  });
  const endpoints = await findLabeled(registry, "endpoints", name);
  if (endpoints) await removeUnchanged("endpoints", endpoints);
}

/**
 * Creates the user's object as if there were no placeholder. Returns undefined if there is none, or
 * if the request could not create an object, as with a patch that only adds a label.
 */
export async function replacePlaceholder(
  registry: Registry,
  write: UserWrite,
): Promise<Entry | undefined> {
  const { name, resource } = write;
  if (!name) return undefined;
  const service = await findLabeled(registry, "services", name);
  const isEndpoints = resource.info.kind === "Endpoints";
  const isInTheWay = service ?? (isEndpoints && (await findLabeled(registry, "endpoints", name)));
  if (!isInTheWay || isEdited(service)) return undefined;
  try {
    const object = await write.manifest();
    if (!object || object.metadata.resourceVersion) return undefined;
    // These come from the controller, or from another API server that starts.
    if (isEndpoints ? hasLabel(object) : write.context.fieldManager === DEFAULTS_MANAGER)
      return undefined;
    await write.authorize("create");
    return await createInstead(registry, write, object, async () => {
      if (!write.context.dryRun) await removeWithEndpoints(registry, name, service);
    });
  } catch (error) {
    if (write.isPatch && error instanceof StatusError && error.code < 500) return undefined;
    throw error;
  }
}

// A placeholder is a default Service that readers find, and whose name is nevertheless free for a
// user's Service and Endpoints. Other default objects give way only to a write that has failed.
import type { KubeObject } from "../../api/object.ts";
import { isUnchangedDefault, PLACEHOLDER_LABEL } from "../../api/rules/default-objects.ts";
import { isNotFound, StatusError } from "../../api/status.ts";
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

async function findPlaceholder(registry: Registry, name: string): Promise<KubeObject | undefined> {
  const service = await findLabeled(registry, "services", name);
  return service && isUnchangedDefault(service) ? service : undefined;
}

/** Helm reads each object of a chart first, and sends no write if one exists without its labels. */
export const isHiddenFrom = async (
  userAgent: string | undefined,
  registry: Registry,
  name: string,
): Promise<boolean> =>
  userAgent?.startsWith("Helm/") === true && (await findPlaceholder(registry, name)) !== undefined;

async function removeWithEndpoints(registry: Registry, service: KubeObject): Promise<void> {
  const name = service.metadata.name!;
  const removeUnchanged = (plural: Plural, { metadata }: KubeObject): Promise<unknown> =>
    remove(
      registry,
      registry.resources.mustFind("", "v1", plural),
      { user: loopbackUser, skipAdmission: true },
      NAMESPACE,
      name,
      { preconditions: { resourceVersion: metadata.resourceVersion } },
    ).catch((error: unknown) => {
      if (!isNotFound(error)) throw error;
    });
  await removeUnchanged("services", service);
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
  const service = write.name ? await findPlaceholder(registry, write.name) : undefined;
  if (!service) return undefined;
  try {
    const object = await write.manifest();
    // An edited copy of the placeholder is no new object, nor are the controller's Endpoints.
    if (!object || object.metadata.resourceVersion || hasLabel(object)) return undefined;
    await write.authorize("create");
    return await createInstead(registry, write, object, async () => {
      if (!write.context.dryRun) await removeWithEndpoints(registry, service);
    });
  } catch (error) {
    if (write.isPatch && error instanceof StatusError && error.code < 500) return undefined;
    throw error;
  }
}

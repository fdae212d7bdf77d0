import type { CustomResourceDefinition } from "../../api/gen/apiextensions/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import type { Informer, InformerFactory } from "../../client/informer.ts";
import { builtin, type Collection } from "../../client/resources.ts";
import { logger } from "../../platform/log.ts";

const log = logger("gateway");

export const customResourceDefinitions = builtin(
  "apiextensions.k8s.io/v1/CustomResourceDefinition",
);

export const isEstablished = (
  crd: Pick<CustomResourceDefinition, "metadata" | "status">,
): boolean =>
  crd.status?.conditions?.some(
    ({ type, status }) => type === "Established" && status === "True",
  ) === true;

/** The objects of a custom resource, which are watched only while its CRD is installed. */
export class OptionalInformer<T extends KubeObject> {
  #informer: Informer<T> | undefined;

  /** @param onChange is called when an object changes, and when the CRD is installed or deleted */
  constructor(informers: InformerFactory, collection: Collection<T>, onChange: () => void) {
    const name = `${collection.resource}.${collection.group}`;
    const crds = informers.for(customResourceDefinitions, {
      fieldSelector: `metadata.name=${name}`,
    });
    const syncInformer = () => {
      const crd = crds.lister.get(name);
      const isServed =
        crd !== undefined &&
        isEstablished(crd) &&
        crd.spec.versions.some((v) => v.served && v.name === collection.version);
      if (isServed === (this.#informer !== undefined)) return;
      this.#informer = isServed ? informers.for(collection) : undefined;
      this.#informer?.on({ add: onChange, update: onChange, delete: onChange });
      if (this.#informer) void this.#informer.synced.then(onChange);
      else
        informers
          .drop(collection)
          .then(onChange, (error) => log.error("Failed to stop an informer", error));
    };
    crds.on({ add: syncInformer, update: syncInformer, delete: syncInformer });
  }

  get isServed(): boolean {
    return this.#informer !== undefined;
  }

  /** The CRD is installed, and its objects are not known yet. */
  get isLoading(): boolean {
    return this.#informer?.hasSynced === false;
  }

  list(): T[] {
    return this.#informer?.lister.list() ?? [];
  }
}

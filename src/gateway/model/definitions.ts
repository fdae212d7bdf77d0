import type { CustomResourceDefinition } from "../../api/gen/apiextensions/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import type { Informer, InformerFactory } from "../../client/informer.ts";
import { builtin, type Collection } from "../../client/resources.ts";
import { logger } from "../../platform/log.ts";

const log = logger("gateway");

export const definitions = builtin("apiextensions.k8s.io/v1/CustomResourceDefinition");

export const isEstablished = (crd: Pick<CustomResourceDefinition, "metadata" | "status">): boolean =>
  crd.status?.conditions?.some(({ type, status }) => type === "Established" && status === "True") === true;

/** The objects of a custom resource, which are watched only while its CRD is installed. */
export class OptionalInformer<T extends KubeObject> {
  #informer: Informer<T> | undefined;

  /** @param changed is called when an object changes, and when the CRD comes or goes */
  constructor(informers: InformerFactory, of: Collection<T>, changed: () => void) {
    const name = `${of.resource}.${of.group}`;
    const crds = informers.for(definitions, { fieldSelector: `metadata.name=${name}` });
    const follow = () => {
      const crd = crds.lister.get(name);
      const isServed = crd !== undefined && isEstablished(crd) && crd.spec.versions.some((v) => v.served && v.name === of.version);
      if (isServed === (this.#informer !== undefined)) return;
      this.#informer = isServed ? informers.for(of) : undefined;
      this.#informer?.on({ add: changed, update: changed, delete: changed });
      if (this.#informer) void this.#informer.synced.then(changed);
      else informers.drop(of).then(changed, (error) => log.error("Failed to stop an informer", error));
    };
    crds.on({ add: follow, update: follow, delete: follow });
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

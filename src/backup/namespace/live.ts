// Finds the running cluster's counterparts of saved objects, of any kind.
import type * as meta from "../../api/gen/meta/v1.ts";
import { type KubeObject, parseApiVersion } from "../../api/object.ts";
import { ignoreNotFound } from "../../api/status.ts";
import type { ApiTransport, Target } from "../../client/transport.ts";

/** An owner reference is one. */
export interface Reference extends Pick<meta.OwnerReference, "apiVersion" | "kind" | "name"> {
  namespace?: string | undefined;
}

export const referenceTo = ({ apiVersion, kind, metadata }: KubeObject): Reference => ({
  apiVersion: apiVersion!,
  kind: kind!,
  name: metadata.name!,
  namespace: metadata.namespace,
});

/** Concerns one object, as the API server's errors do. */
export class NotRestorable extends Error {}

export class LiveObjects {
  readonly api: ApiTransport;
  readonly #namespace: string;
  /** By API version. */
  readonly #served = new Map<string, Promise<meta.APIResource[]>>();

  /** @param namespace that of references without one */
  constructor(api: ApiTransport, namespace: string) {
    this.api = api;
    this.#namespace = namespace;
  }

  async resourceOf(apiVersion: string, kind: string): Promise<meta.APIResource | undefined> {
    const served = await this.#served.getOrInsertComputed(apiVersion, async () => {
      const path = `${apiVersion === "v1" ? "/api" : "/apis"}/${apiVersion}`;
      const list = await this.api.raw(path).catch(ignoreNotFound);
      return (list as meta.APIResourceList | undefined)?.resources ?? [];
    });
    return served.find((each) => each.kind === kind && !each.name.includes("/"));
  }

  forgetResources(): void {
    this.#served.clear();
  }

  async targetOf(reference: Reference): Promise<Target & { name: string }> {
    const { apiVersion, kind, name } = reference;
    const found = await this.resourceOf(apiVersion, kind);
    if (!found)
      throw new NotRestorable(`the cluster does not serve the kind ${kind} in ${apiVersion}`);
    const namespace = found.namespaced ? reference.namespace || this.#namespace : undefined;
    return { ...parseApiVersion(apiVersion), resource: found.name, namespace, name };
  }

  async find(reference: Reference): Promise<KubeObject | undefined> {
    try {
      return await this.api.get(await this.targetOf(reference));
    } catch (error) {
      return error instanceof NotRestorable ? undefined : ignoreNotFound(error);
    }
  }
}

// Reads a controller's desired replicas from its scale subresource, for pods that a custom resource
// owns.
import type * as autoscaling from "../../api/gen/autoscaling/v1.ts";
import type * as metaV1 from "../../api/gen/meta/v1.ts";
import { apiVersion } from "../../api/object.ts";
import { isNotFound, StatusError } from "../../api/status.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { type ApiResource, discover } from "../framework/discovery.ts";

export class ScaleClient {
  readonly #transport: ApiTransport;
  #kinds: readonly ApiResource[] = [];

  constructor(transport: ApiTransport) {
    this.#transport = transport;
  }

  /**
   * Returns undefined if the controller was deleted. Throws if its kind has no scale subresource.
   */
  async getReplicas(
    ref: metaV1.OwnerReference,
    namespace: string | undefined,
  ): Promise<number | undefined> {
    const apiResource = await this.#find(ref);
    if (!apiResource)
      throw new Error(
        `no matches for kind ${JSON.stringify(ref.kind)} in version ${JSON.stringify(ref.apiVersion)}`,
      );
    const { group, version, resource } = apiResource;
    try {
      const scale = await this.#transport.get<autoscaling.Scale>({
        group,
        version,
        resource,
        namespace,
        name: ref.name,
        subresource: "scale",
      });
      return scale.metadata?.uid === ref.uid ? (scale.spec?.replicas ?? 0) : undefined;
    } catch (error) {
      if (!isNotFound(error)) throw error;
      // A missing subresource is also a 404, but its details name no object.
      if (error instanceof StatusError && error.status.details?.name === ref.name) return undefined;
      throw new Error(
        `${resource}${group && `.${group}`} does not implement the scale subresource`,
      );
    }
  }

  /** Repeats discovery for an unknown kind, because its CRD may be new. */
  async #find(ref: metaV1.OwnerReference): Promise<ApiResource | undefined> {
    const known = () =>
      this.#kinds.find((k) => k.kind === ref.kind && apiVersion(k) === ref.apiVersion);
    if (!known()) this.#kinds = (await discover(this.#transport)).allVersions;
    return known();
  }
}

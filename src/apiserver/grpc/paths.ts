// Maps an apiVersion and kind to a REST path.
import { type GroupVersionKind, parseApiVersion } from "../../api/object.ts";
import type { Target } from "../../client/transport.ts";
import type { DiscoveryDocuments } from "../http/documents.ts";
import type { Api } from "../verbs/api.ts";
import type { KindName } from "./codecs.ts";
import { invalidArgument } from "./errors.ts";

export interface ObjectLocation extends KindName {
  /** Empty for cluster-scoped kinds, and for all namespaces. */
  namespace: string;
  /** If absent, the path is that of the collection. */
  name?: string;
}

/**
 * Escapes a name as a path segment. Slashes are rejected: the server would decode them and reach
 * another resource.
 */
export function escapePathSegment(name: string): string {
  if (name.includes("/")) throw invalidArgument(`${JSON.stringify(name)} may not contain '/'`);
  return encodeURIComponent(name);
}

export function pathOf({ group, version, resource, namespace, name }: Target): string {
  const root = group ? ["apis", group, version] : ["api", version];
  return `/${[...root, ...(namespace ? ["namespaces", namespace] : []), resource, ...(name ? [name] : [])].map(escapePathSegment).join("/")}`;
}

export class RestPathResolver {
  readonly #documents: DiscoveryDocuments;
  readonly #api: Api;

  constructor(documents: DiscoveryDocuments, api: Api) {
    this.#documents = documents;
    this.#api = api;
  }

  /** @throws {RpcError} if the kind is unknown or a required field is missing */
  async resolve({ apiVersion, kind, namespace, name }: ObjectLocation): Promise<string> {
    const { group, version } = parseVersion(apiVersion);
    const found = await this.#collection({ group, version, kind });
    if (!found)
      throw invalidArgument(
        `no kind ${JSON.stringify(kind)} is served in ${JSON.stringify(apiVersion)}`,
      );
    if (namespace && !found.namespaced)
      throw invalidArgument(`a ${kind} is cluster-scoped: omit the namespace`);
    if (name !== undefined && !name) throw invalidArgument(`the name of the ${kind} is missing`);
    if (name && found.namespaced && !namespace)
      throw invalidArgument(`the namespace of the ${kind} ${JSON.stringify(name)} is missing`);
    return pathOf({ group, version, resource: found.resource, namespace, name });
  }

  async #collection(kind: GroupVersionKind) {
    const found = this.#documents.collectionOf(kind);
    if (found) return found;
    // The CRD may have just been created.
    await this.#api.whenServed(kind.group);
    return this.#documents.collectionOf(kind);
  }
}

function parseVersion(apiVersion: string) {
  try {
    return parseApiVersion(apiVersion);
  } catch (error) {
    throw invalidArgument((error as Error).message);
  }
}

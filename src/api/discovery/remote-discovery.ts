// Discovery for the group versions of aggregated API servers.
import type * as metaV1 from "../gen/meta/v1.ts";

/** The paths of one group version in an OpenAPI v2 document, and the definitions that they need. */
export interface RemoteSwagger {
  readonly paths: Readonly<Record<string, unknown>>;
  readonly definitions: Readonly<Record<string, Record<string, unknown>>>;
  readonly hash: string;
}

/** An APIService's priorities. Higher ones are listed first. */
export interface Priority {
  readonly group: number;
  readonly version: number;
}

/** A version behind an APIService. */
export interface RemoteVersion {
  readonly group: string;
  readonly version: string;
  readonly priority: Priority;
  /** From the server's last discovery response; empty before the first. */
  readonly resources: readonly metaV1.APIResource[];
  /** From the server's own aggregated discovery, if it has that. */
  readonly discovered?: readonly ResourceDiscovery[] | undefined;
  /** The location of its OpenAPI v3 document, if any. */
  readonly openapi?: string;
  /** Its part of /openapi/v2, if any. */
  readonly swagger?: RemoteSwagger | undefined;
  /** Whether the server is unavailable, or its resources are not known. */
  readonly stale: boolean;
}

/** The discovery priorities of groups and versions that CRDs define. */
export const crdPriority = { group: 1000, version: 100 } as const;

export interface ResourceDiscovery {
  readonly resource: string;
  readonly scope: string;
  readonly subresources?: object[];
}

/** Whether a version's OpenAPI v3 document has to be made from its v2 document. */
export const needsOpenApiConversion = ({
  openapi,
  swagger,
}: Pick<RemoteVersion, "openapi" | "swagger">): boolean =>
  !openapi && Object.keys(swagger?.paths ?? {}).length > 0;

/** A version's aggregated discovery, which is made from its resource list if the server has none. */
export function aggregateRemote({
  group,
  version,
  resources,
  discovered,
}: RemoteVersion): ResourceDiscovery[] {
  if (discovered) return [...discovered];
  const responseKind = (r: metaV1.APIResource) =>
    r.kind
      ? { group: r.group || group, version: r.version || version, kind: r.kind }
      : { group: "", version: "", kind: "" };
  const scope = (r: metaV1.APIResource) => (r.namespaced ? "Namespaced" : "Cluster");
  const optional = (name: string, values: readonly string[] | undefined) =>
    values?.length ? { [name]: values } : {};
  const found = new Map<string, ResourceDiscovery>();
  for (const r of resources.filter(({ name }) => !name.includes("/")))
    found.set(r.name, {
      resource: r.name,
      responseKind: responseKind(r),
      scope: scope(r),
      singularResource: r.singularName ?? "",
      verbs: r.verbs ?? [],
      ...optional("shortNames", r.shortNames),
      ...optional("categories", r.categories),
    } as ResourceDiscovery);
  for (const r of resources) {
    const [, parent, subresource] = /^([^/]+)\/(.+)$/s.exec(r.name) ?? [];
    if (!parent) continue;
    // Metrics servers list subresources without their parent.
    const placeholder = {
      resource: parent,
      responseKind: { group: "", version: "", kind: "" },
      scope: scope(r),
      singularResource: "",
      verbs: [],
    };
    const parentResource: ResourceDiscovery = found.get(parent) ?? placeholder;
    const entry = { subresource, responseKind: responseKind(r), verbs: r.verbs ?? [] };
    found.set(parent, {
      ...parentResource,
      subresources: [...(parentResource.subresources ?? []), entry],
    });
  }
  return [...found.values()];
}

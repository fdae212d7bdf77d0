// Lists the API server's resources from its discovery documents.
import { parseApiVersion } from "../../api/object.ts";
import type { Collection } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";

export interface ApiResource extends Collection {
  readonly verbs: readonly string[];
}

export interface Discovery {
  /**
   * Each resource once, in its group's preferred version or else in the first version that has it.
   */
  resources: ApiResource[];
  /** Every collection in every version that is served. */
  allVersions: ApiResource[];
  /** The group versions for which discovery failed. */
  failures: { groupVersion: string; error: unknown }[];
}

interface ResourceList {
  resources?: { name: string; kind: string; namespaced: boolean; verbs?: string[] }[];
}
interface GroupList {
  groups?: {
    name: string;
    preferredVersion?: { groupVersion: string };
    versions?: { groupVersion: string }[];
  }[];
}

/** Queries all groups in parallel. Throws only if the list of groups is unavailable. */
export async function discover(transport: ApiTransport): Promise<Discovery> {
  const groups = (await transport.raw("/apis")) as GroupList;
  // The preferred version of each group comes before its others.
  const versions = new Set(["v1"]);
  for (const g of groups.groups ?? [])
    for (const v of [g.preferredVersion, ...(g.versions ?? [])])
      if (v?.groupVersion) versions.add(v.groupVersion);
  const found: Discovery = { resources: [], allVersions: [], failures: [] };
  const known = new Set<string>();
  const results = await Promise.all([...versions].map((v) => resourcesOf(transport, v)));
  for (const result of results) {
    if ("error" in result) found.failures.push(result);
    else {
      found.allVersions.push(...result.resources);
      for (const r of result.resources) {
        const key = `${r.group}/${r.resource}`;
        if (!known.has(key)) found.resources.push(r);
        known.add(key);
      }
    }
  }
  return found;
}

type GroupVersionResult = { resources: ApiResource[] } | { groupVersion: string; error: unknown };

async function resourcesOf(
  transport: ApiTransport,
  groupVersion: string,
): Promise<GroupVersionResult> {
  try {
    const list = (await transport.raw(
      groupVersion.includes("/") ? `/apis/${groupVersion}` : `/api/${groupVersion}`,
    )) as ResourceList;
    const { group, version } = parseApiVersion(groupVersion);
    const resources = (list.resources ?? [])
      .filter((r) => !r.name.includes("/"))
      .map((r) => ({
        group,
        version,
        resource: r.name,
        kind: r.kind,
        namespaced: r.namespaced,
        verbs: r.verbs ?? [],
      }));
    return { resources };
  } catch (error) {
    return { groupVersion, error };
  }
}

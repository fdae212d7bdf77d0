// The discovery documents: which groups, versions and resources are served
// (/api, /apis, /apis/GROUP, /apis/GROUP/VERSION, and the aggregated form).

import { createHash } from "../../platform/hash.ts";
import type * as metaV1 from "../gen/meta/v1.ts";
import { type Kind, storageVersionOf } from "../kinds/model/kind.ts";
import { apiVersion, type GroupVersionKind } from "../object.ts";
import { CALICO_V1_GROUP, STORAGE_GROUP_ANNOTATION } from "../rules/calico-groups.ts";
import type { KubernetesVersion } from "../version.ts";
import { priorities } from "./priorities.ts";
import {
  aggregateRemote,
  crdPriority,
  type Priority,
  type RemoteVersion,
} from "./remote-discovery.ts";

const createOnly = ["create"];
const readWrite = ["get", "patch", "update"];
const connect = ["create", "get"];
const core = (kind: string): GroupVersionKind => ({ group: "", version: "v1", kind });

interface Subresource {
  verbs: readonly string[];
  /** The kind of the body. Defaults to the resource's own kind. */
  kind?: GroupVersionKind;
}

const subresources: Record<string, Subresource> = {
  approval: { verbs: readWrite },
  attach: { verbs: connect, kind: core("PodAttachOptions") },
  binding: { verbs: createOnly, kind: core("Binding") },
  ephemeralcontainers: { verbs: readWrite },
  eviction: { verbs: createOnly, kind: { group: "policy", version: "v1", kind: "Eviction" } },
  exec: { verbs: connect, kind: core("PodExecOptions") },
  finalize: { verbs: ["update"] },
  log: { verbs: ["get"] },
  portforward: { verbs: connect, kind: core("PodPortForwardOptions") },
  resize: { verbs: readWrite },
  scale: { verbs: readWrite, kind: { group: "autoscaling", version: "v1", kind: "Scale" } },
  status: { verbs: readWrite },
  token: {
    verbs: createOnly,
    kind: { group: "authentication.k8s.io", version: "v1", kind: "TokenRequest" },
  },
  proxy: { verbs: ["create", "delete", "get", "patch", "update"] },
};

/** The verbs and the response kind of a subresource. */
export function subresourceOf(
  info: Kind,
  name: string,
): { verbs: readonly string[]; kind: GroupVersionKind } {
  const s = subresources[name] ?? { verbs: readWrite };
  return {
    verbs: s.verbs,
    kind: info.subresourceKinds[name] ??
      s.kind ?? { group: info.group, version: info.version, kind: info.kind },
  };
}

/** The group of APIServices has none of its own, and is listed first. */
const REGISTRATION_PRIORITY = 20_001;

/** Orders the groups. If two groups have a kind of the same name, clients use the first. */
function priorityOf(kind: Kind): number {
  if (kind.group === "apiregistration.k8s.io") return REGISTRATION_PRIORITY;
  if (Object.hasOwn(priorities, kind.group)) return priorities[kind.group]!.group;
  return crdPriority.group - Number(isCalicoAliasGroup(kind));
}

/** v2 before v1 before v1beta1 (k8s.io/apimachinery/pkg/version). */
export function compareVersions(a: string, b: string): number {
  const parse = (v: string) => {
    const m = /^v(\d+)(?:(alpha|beta)(\d+))?$/.exec(v);
    return m
      ? {
          stage: m[2] === "alpha" ? 1 : m[2] === "beta" ? 2 : 3,
          major: Number(m[1]),
          minor: Number(m[3] ?? 0),
        }
      : undefined;
  };
  const x = parse(a);
  const y = parse(b);
  if (!x || !y) return x ? -1 : y ? 1 : a < b ? -1 : a > b ? 1 : 0;
  return y.stage - x.stage || y.major - x.major || y.minor - x.minor;
}

/** Lets clients detect whether two resources have the same storage version. */
export function storageVersionHash(info: Kind, version: KubernetesVersion): string {
  const s = info.storedAs ?? info;
  const digest = createHash("sha256")
    .update(`${s.group}/${storageVersionOf(info, version)}/${s.kind}`)
    .digest();
  return digest.subarray(0, 8).toString("base64");
}

/** A group's versions, the preferred one first, and their resources. */
interface Group {
  name: string;
  versions: Map<string, Kind[]>;
  /** The versions that aggregated API servers serve. */
  remote: Map<string, RemoteVersion>;
  priority: number;
}

const byName = (a: { name: string }, b: { name: string }) =>
  a.name < b.name ? -1 : a.name > b.name ? 1 : 0;

/** Builds the documents for one set of resources; make a new one when the set changes. */
export class Discovery {
  readonly #groups: Group[];
  readonly #version: KubernetesVersion;

  /** @param local the priorities of local APIServices, by name */
  constructor(
    resources: Iterable<Kind>,
    remote: Iterable<RemoteVersion>,
    version: KubernetesVersion,
    local: ReadonlyMap<string, Priority> = new Map(),
  ) {
    this.#version = version;
    const groups = new Map<string, Group>();
    const groupOf = (name: string, priority: number): Group => {
      const g = groups.get(name) ?? { name, versions: new Map(), remote: new Map(), priority };
      g.priority = Math.max(g.priority, priority);
      groups.set(name, g);
      return g;
    };
    for (const kind of resources) {
      const priority = local.get(`${kind.version}.${kind.group}`)?.group ?? priorityOf(kind);
      const { versions } = groupOf(kind.group, priority);
      versions.set(kind.version, [...(versions.get(kind.version) ?? []), kind]);
    }
    for (const served of remote) {
      const g = groupOf(served.group, served.priority.group);
      g.versions.set(served.version, []);
      g.remote.set(served.version, served);
    }
    for (const g of groups.values()) {
      const priority = (version: string) =>
        (g.remote.get(version)?.priority ?? local.get(`${version}.${g.name}`) ?? crdPriority)
          .version;
      g.versions = new Map(
        [...g.versions].sort(([a], [b]) => priority(b) - priority(a) || compareVersions(a, b)),
      );
    }
    this.#groups = [...groups.values()].sort(
      (a, b) =>
        Number(b.name === "") - Number(a.name === "") || b.priority - a.priority || byName(a, b),
    );
  }

  /** /api; `serverAddress` is "host:port" as clients reach it. */
  versions(serverAddress: string): metaV1.APIVersions & { kind: string } {
    return {
      kind: "APIVersions",
      versions: ["v1"],
      serverAddressByClientCIDRs: [{ clientCIDR: "0.0.0.0/0", serverAddress }],
    };
  }

  /** /apis */
  groups(): metaV1.APIGroupList {
    return {
      kind: "APIGroupList",
      apiVersion: "v1",
      groups: this.#groups.filter((g) => g.name !== "").map(describeGroup),
    };
  }

  /** /apis/GROUP; undefined if it is not served. */
  group(name: string): metaV1.APIGroup | undefined {
    const g = name === "" ? undefined : this.#groups.find((x) => x.name === name);
    return g && { kind: "APIGroup", apiVersion: "v1", ...describeGroup(g) };
  }

  /** /api/v1 and /apis/GROUP/VERSION; undefined if it is not served. */
  resources(gv: { group: string; version: string }): metaV1.APIResourceList | undefined {
    const served = this.#groups.find((g) => g.name === gv.group)?.versions.get(gv.version);
    if (!served) return undefined;
    const byPlural = served.toSorted((a, b) => byName({ name: a.plural }, { name: b.plural }));
    const resources = byPlural.flatMap((info) => [
      describeResource(info, this.#version),
      ...info.subresources.map((s) => describeSubresource(info, s)),
    ]);
    return {
      kind: "APIResourceList",
      ...(gv.group ? { apiVersion: "v1" } : {}),
      groupVersion: apiVersion(gv),
      // Upstream lists a custom resource's status before its scale.
      resources: served.every((info) => info.definition) ? resources : resources.sort(byName),
    };
  }

  /** Groups and versions that are served, as "v1" and "apps/v1". */
  groupVersions(): { group: string; version: string }[] {
    return this.#groups.flatMap((g) =>
      [...g.versions.keys()].map((version) => ({ group: g.name, version })),
    );
  }

  /** /api or /apis as APIGroupDiscoveryList (g=apidiscovery.k8s.io, v=v2 or v2beta1). */
  aggregated(which: "api" | "apis", version = "v2"): object {
    return {
      kind: "APIGroupDiscoveryList",
      apiVersion: `apidiscovery.k8s.io/${version}`,
      metadata: {},
      items: this.#groups
        .filter((g) => (g.name === "") === (which === "api"))
        .map((g) => ({
          metadata: g.name === "" ? {} : { name: g.name },
          versions: [...g.versions].map(([v, served]) => {
            const remote = g.remote.get(v);
            const resources = remote ? aggregateRemote(remote) : served.map(aggregate);
            return {
              version: v,
              ...(resources.length > 0 && { resources: resources.sort(byResource) }),
              freshness: remote?.stale ? "Stale" : "Current",
            };
          }),
        })),
    };
  }
}

const byResource = (a: { resource: string }, b: { resource: string }) =>
  a.resource < b.resource ? -1 : 1;

function describeGroup(g: Group): metaV1.APIGroup {
  const versions = [...g.versions.keys()].map((version) => ({
    groupVersion: `${g.name}/${version}`,
    version,
  }));
  return { name: g.name, versions, preferredVersion: versions[0]! };
}

function describeResource(info: Kind, version: KubernetesVersion): metaV1.APIResource {
  return {
    name: info.plural,
    singularName: info.singular,
    namespaced: info.namespaced,
    kind: info.kind,
    verbs: [...info.verbs],
    ...(info.shortNames.length > 0 ? { shortNames: [...info.shortNames] } : {}),
    ...(info.categories.length > 0 ? { categories: [...info.categories] } : {}),
    ...(info.verbs.includes("list") && !info.virtual
      ? { storageVersionHash: storageVersionHash(info, version) }
      : {}),
  };
}

function describeSubresource(info: Kind, name: string): metaV1.APIResource {
  const { verbs, kind } = subresourceOf(info, name);
  const foreign = kind.group !== info.group || kind.version !== info.version;
  return {
    name: `${info.plural}/${name}`,
    singularName: "",
    namespaced: info.namespaced,
    ...(foreign ? { group: kind.group, version: kind.version } : {}),
    kind: kind.kind,
    verbs: [...verbs],
  };
}

function aggregate(info: Kind) {
  return {
    resource: info.plural,
    responseKind: { group: info.group, version: info.version, kind: info.kind },
    scope: info.namespaced ? "Namespaced" : "Cluster",
    singularResource: info.singular,
    verbs: [...info.verbs],
    ...(info.shortNames.length > 0 ? { shortNames: [...info.shortNames] } : {}),
    ...(info.categories.length > 0 ? { categories: [...info.categories] } : {}),
    ...(info.subresources.length > 0
      ? {
          subresources: (info.definition ? info.subresources : info.subresources.toSorted()).map(
            (subresource) => {
              const s = subresourceOf(info, subresource);
              return { subresource, responseKind: s.kind, verbs: [...s.verbs] };
            },
          ),
        }
      : {}),
  };
}

/**
 * Calico's alias group gets a lower priority: `kubectl get ippools` uses the first matching group,
 * which should be the documented one.
 */
const isCalicoAliasGroup = ({ group, definition }: Kind): boolean =>
  group === CALICO_V1_GROUP &&
  definition?.metadata.annotations?.[STORAGE_GROUP_ANNOTATION] !== undefined;

// Reads an aggregated API server's own aggregated discovery.

import { struct } from "../../api/codec/go-types.ts";
import { decodeReply } from "../../api/codec/reply.ts";
import { type GroupDiscovery, groupNameOf } from "../../api/discovery/peer-discovery.ts";
import type { ResourceDiscovery } from "../../api/discovery/remote-discovery.ts";

/** The Accept header for /apis. A server without aggregated discovery lists only its groups. */
export const ACCEPT_AGGREGATED: string = ["v2", "v2beta1"]
  .map((version) => `application/json;g=apidiscovery.k8s.io;v=${version};as=APIGroupDiscoveryList`)
  .concat("application/json")
  .join();

const NO_KIND = { group: "", version: "", kind: "" };

const kind = struct("v1.GroupVersionKind", { group: "string", version: "string", kind: "string" });
const subresource = struct("v2.APISubresourceDiscovery", {
  subresource: "string",
  responseKind: kind,
  acceptedTypes: [kind],
  verbs: ["string"],
});
const resource = struct("v2.APIResourceDiscovery", {
  resource: "string",
  responseKind: kind,
  scope: "string",
  singularResource: "string",
  verbs: ["string"],
  shortNames: ["string"],
  categories: ["string"],
  subresources: [subresource],
});
const versionDiscovery = struct("v2.APIVersionDiscovery", {
  version: "string",
  resources: [resource],
  freshness: "string",
});
const groupDiscovery = struct("v2.APIGroupDiscovery", {
  metadata: struct("v1.ObjectMeta", { name: "string" }),
  versions: [versionDiscovery],
});
const groupList = struct("v2.APIGroupDiscoveryList", { items: [groupDiscovery] });

/**
 * The resources of a group version. Undefined if the document does not have a current list.
 * @throws if the document is invalid
 */
export function discoveredResources(
  text: string,
  group: string | undefined,
  version: string | undefined,
): readonly ResourceDiscovery[] | undefined {
  const { items = [] } = decodeReply<{ items?: GroupDiscovery[] }>(text, groupList);
  const { versions = [] } = items.find((one) => groupNameOf(one) === group) ?? {};
  const found = versions.find((one) => one.version === version);
  if (!found || found.freshness === "Stale") return undefined;
  // Older clients fail on an entry without a responseKind.
  const withKind = <T extends object>(entry: T): T => ({ responseKind: NO_KIND, ...entry });
  const resources = (found.resources ?? []) as readonly ResourceDiscovery[];
  return resources.map((one) =>
    withKind({ ...one, subresources: one.subresources?.map(withKind) }),
  );
}

// The resources that a server lists in aggregated discovery.
import type { Client } from "./client.ts";

interface Resource {
  resource: string;
  responseKind: { kind: string };
  scope: string;
  verbs: string[];
  shortNames?: string[];
  categories?: string[];
  subresources?: { subresource: string; verbs: string[] }[];
}

interface Discovery {
  items: { metadata: { name?: string }; versions: { version: string; resources?: Resource[] }[] }[];
}

export async function discover(client: Client): Promise<(Resource & { apiVersion: string })[]> {
  const accept = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";
  const lists = await Promise.all(
    ["/api", "/apis"].map((path) => client.get<Discovery>(path, { accept })),
  );
  return lists
    .flatMap(({ items }) => items)
    .flatMap(({ metadata: { name }, versions }) =>
      versions.flatMap(({ version, resources = [] }) =>
        resources.map((one) => ({ ...one, apiVersion: name ? `${name}/${version}` : version })),
      ),
    );
}

/** Such as "apps/v1/Deployment". */
export const creatableKinds = async (client: Client): Promise<string[]> =>
  (await discover(client))
    .filter(({ verbs }) => verbs.includes("create"))
    .map(({ apiVersion, responseKind }) => `${apiVersion}/${responseKind.kind}`)
    .sort();

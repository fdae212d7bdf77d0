// Upstream's `calicoctl datastore migrate lock` clears the ClusterInformation's datastoreReady, so
// that IPAM's data stays as it is while it is copied.
import { ignoreNotFound, isForbidden } from "../../api/status.ts";
import type { ApiTransport } from "../../client/transport.ts";

export async function isDatastoreLocked(api: ApiTransport): Promise<boolean> {
  const information = await api
    .get<{ spec?: { datastoreReady?: boolean } }>({
      group: "projectcalico.org",
      version: "v3",
      resource: "clusterinformations",
      name: "default",
    })
    .catch((error: unknown) => (isForbidden(error) ? undefined : ignoreNotFound(error)));
  return information?.spec?.datastoreReady === false;
}

// Opens the datastore of a Calico command. Each implementation is loaded only when it is chosen.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { isNotFound, StatusError } from "../../api/status.ts";
import type { KubernetesResources } from "../../calico/datastore/etcd/etcd.ts";
import type { CalicoDatastore } from "../../calico/datastore/model/datastore.ts";
import type { CompileSchema } from "../../calico/datastore/model/validation.ts";
import {
  type DatastoreSettings,
  datastoreSettings,
  usesEtcd,
} from "../../calico/datastore/settings.ts";
import { isUnavailable } from "../../client/etcd/external.ts";
import type { ApiTransport } from "../../client/transport.ts";
import type { Component } from "../../platform/component.ts";
import { FailureLog } from "../../platform/failure-log.ts";
import { logger } from "../../platform/log.ts";
import { realClock, wait } from "../../platform/time/clock.ts";
import { announceServer, clusterTransport, type ServerFlags } from "../model/server-config.ts";

/** In milliseconds. */
const RETRY_INTERVAL = 1000;

async function loadCompiler(): Promise<CompileSchema> {
  const { StandaloneSchema } = await import("../../apiserver/customresources/standalone.ts");
  return (schema) => new StandaloneSchema(schema);
}

export async function openEtcd(
  settings: DatastoreSettings,
  kubernetes?: KubernetesResources,
  { logsFailures = false } = {},
): Promise<CalicoDatastore> {
  const { etcdClientOf } = await import("../../calico/datastore/connect.ts");
  const { etcdDatastore } = await import("../../calico/datastore/etcd/etcd.ts");
  return etcdDatastore(etcdClientOf(settings, logsFailures), await loadCompiler(), kubernetes);
}

export async function openKubernetes(cluster: ApiTransport): Promise<CalicoDatastore> {
  const { kubernetesDatastore } = await import("../../calico/datastore/kubernetes.ts");
  return kubernetesDatastore(cluster, loadCompiler);
}

/** Opens the datastore that the environment selects for a component of a node. */
export async function openNodeDatastore(
  flags: ServerFlags,
  userAgent: string,
): Promise<CalicoDatastore> {
  const settings = datastoreSettings(process.env);
  if (!usesEtcd(settings)) return openKubernetes(await clusterTransport(flags, userAgent));
  announceServer(`etcd at ${settings.etcdEndpoints}`, "the environment");
  if (!flags.kubeconfig && !flags.master && !process.env.KUBERNETES_SERVICE_HOST)
    return openEtcd(settings, undefined, { logsFailures: true });
  // Services and BGP passwords are never copied to etcd.
  return openEtcd(
    settings,
    {
      api: await clusterTransport(flags, userAgent),
      resources: ["services", "endpointslices", "secrets"],
    },
    { logsFailures: true },
  );
}

/** Something is missing that another component creates when it starts. */
class NotYetError extends Error {}

/** For `catch`: makes `whenAvailable` wait after NotFound, with this message. */
const waitIfNotFound =
  (message: string) =>
  (error: unknown): never => {
    throw isNotFound(error) ? new NotYetError(message) : error;
  };

export const waitForCrds: (error: unknown) => never = waitIfNotFound(
  "the cluster has no Calico CRDs: run 'kubun calico crds | kubectl apply -f -'",
);

/** The runtimes' names for a server that cannot be reached. */
const UNREACHABLE =
  /ECONN|E(HOST|NET)UNREACH|ETIMEDOUT|ENOTFOUND|EAI_AGAIN|Connection ?(Refused|Closed)|TimeoutError/i;

function isTemporary(error: unknown): boolean {
  if (error instanceof NotYetError || isUnavailable(error)) return true;
  if (error instanceof StatusError) return error.code >= 500;
  if (!(error instanceof Error)) return false;
  return (
    UNREACHABLE.test(`${(error as NodeJS.ErrnoException).code} ${error}`) ||
    isTemporary(error.cause)
  );
}

/** Repeats a request while the datastore is down or incomplete, as it may be when a host boots. */
export async function whenAvailable<T>(request: () => Promise<T>): Promise<T> {
  const failureLog = new FailureLog({ log: logger("calico"), recovery: "The datastore is ready" });
  for (;;) {
    try {
      const result = await request();
      failureLog.succeeded();
      return result;
    } catch (error) {
      if (!isTemporary(error)) throw error;
      failureLog.failed(
        isUnavailable(error) ? "Failed to reach etcd; will retry" : "Failed to start; will retry",
        error,
      );
      await wait(realClock, RETRY_INTERVAL);
    }
  }
}

/** Creates the default objects and, on etcd, the host's Node. Call it within `whenAvailable`. */
export async function registerNode(datastore: CalicoDatastore, name: string): Promise<coreV1.Node> {
  const { createDefaultObjects } = await import("../../calico/datastore/client/default-objects.ts");
  const node = await datastore
    .registerNode(name, process.env.CALICO_K8S_NODE_REF)
    .catch(
      waitIfNotFound(
        `node ${name} not found in the cluster: start its kubelet, or set --node-name to this host's node`,
      ),
    );
  await createDefaultObjects(datastore.api);
  return node;
}

/** Combines components into one, which is ready while all of them and their datastore are. */
export const combine = (datastore: CalicoDatastore, parts: readonly Component[]): Component => ({
  name: parts[0]!.name,
  start: async () => void (await Promise.all(parts.map((part) => part.start()))),
  notReady: () =>
    datastore.trouble() ?? parts.map((part) => part.notReady()).find((why) => why !== undefined),
  stop: async () => void (await Promise.all(parts.map((part) => part.stop()))),
});

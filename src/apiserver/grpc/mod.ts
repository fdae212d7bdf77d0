// Serves the gRPC services of proto/kubun/cluster and proto/kubun/test on the same port as the REST
// API.

import type { StoreClient } from "../../client/etcd/store-client.ts";
import type { TlsClientOptions } from "../../rpc/model/types.ts";
import { createRpcHandler, type RpcHandler } from "../../rpc/server.ts";
import type { TestControls } from "../faults/controls.ts";
import type { HistoryRecorder } from "../history/recorder.ts";
import type { ShutdownHooks } from "../http/dispatcher.ts";
import type { DiscoveryDocuments } from "../http/documents.ts";
import type { Explainers } from "../model/explainers.ts";
import type { StatsRecorder } from "../usage/recorder.ts";
import type { Api } from "../verbs/api.ts";
import { clusterService } from "./cluster.ts";
import { flowLogsService } from "./flows.ts";
import { historyService } from "./history.ts";
import { objectsService } from "./objects.ts";
import { RestPathResolver } from "./paths.ts";
import { podsService } from "./pods.ts";
import type { ThroughProxy } from "./proxy-guard.ts";
import { RestBridge, type RestHandler } from "./rest.ts";
import { testControlServices } from "./test-controls.ts";

/** The minimum size for compression, as in the REST API. */
const MIN_GZIP_BYTES = 128 * 1024;

export interface GrpcHandlerOptions {
  rest: RestHandler;
  api: Api;
  documents: DiscoveryDocuments;
  /** Milliseconds that a unary call may take. */
  timeout: number;
  shutdownHooks: ShutdownHooks;
  explainers: Explainers | undefined;
  store: StoreClient;
  recorder: Pick<StatsRecorder, "samples">;
  testing?: TestControls | undefined;
  history: HistoryRecorder | undefined;
  throughProxy: ThroughProxy;
  kubeletTls: TlsClientOptions;
}

export function createGrpcHandler({
  rest: handler,
  api,
  documents,
  timeout,
  shutdownHooks,
  testing,
  ...dependencies
}: GrpcHandlerOptions): RpcHandler {
  const rest = new RestBridge(handler, timeout, shutdownHooks, dependencies.throughProxy);
  const services = [
    objectsService(rest, new RestPathResolver(documents, api)),
    podsService(rest),
    clusterService(rest, api, dependencies),
    historyService(rest, api.registry.resources, dependencies.history),
    flowLogsService(rest, api.registry.resources, dependencies.kubeletTls),
    ...testControlServices(rest, testing),
  ];
  // Like discovery, reflection describes the API, so it needs the same permission.
  return createRpcHandler({
    services,
    reflection: (call) => rest.request(call, { path: "/api" }),
    compressFrom: MIN_GZIP_BYTES,
  });
}

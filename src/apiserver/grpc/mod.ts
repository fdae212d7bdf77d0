// Serves the gRPC services of proto/kubun/cluster and proto/kubun/test on the same port as the REST API.

import type { StoreClient } from "../../client/etcd.ts";
import type { TlsClientOptions } from "../../rpc/model/types.ts";
import { createRpcHandler, type RpcHandler } from "../../rpc/server.ts";
import type { TestControls } from "../faults/controls.ts";
import type { HistoryRecorder } from "../history/recorder.ts";
import type { Documents } from "../http/documents.ts";
import type { Port } from "../http/listener.ts";
import type { Explainers } from "../model/explainers.ts";
import type { Recorder } from "../usage/recorder.ts";
import type { Api } from "../verbs/api.ts";
import { cluster } from "./cluster.ts";
import { flows } from "./flows.ts";
import { history } from "./history.ts";
import { objects } from "./objects.ts";
import { Paths } from "./paths.ts";
import { pods } from "./pods.ts";
import { Rest, type RestHandler } from "./rest.ts";
import { testControls } from "./test-controls.ts";

/** The minimum size for compression, as in the REST API. */
const GZIP_FROM = 128 * 1024;

export interface CallsOptions {
  rest: RestHandler;
  api: Api;
  documents: Documents;
  /** Milliseconds that a unary call may take. */
  timeout: number;
  port: Port;
  explainers: Explainers | undefined;
  store: StoreClient;
  recorder: Pick<Recorder, "samples">;
  testing?: TestControls | undefined;
  history: HistoryRecorder | undefined;
  execThroughProxy: boolean;
  kubeletTls: TlsClientOptions;
}

export function createCalls({ rest: handler, api, documents, timeout, port, testing, ...dependencies }: CallsOptions): RpcHandler {
  const rest = new Rest(handler, timeout, port);
  const services = [
    objects(rest, new Paths(documents, api)),
    pods(rest, dependencies.execThroughProxy),
    cluster(rest, dependencies),
    history(rest, api.registry.resources, dependencies.history),
    flows(rest, api.registry.resources, dependencies.kubeletTls),
    ...testControls(rest, testing),
  ];
  // Like discovery, reflection describes the API, so it needs the same permission.
  return createRpcHandler({ services, reflection: (call) => rest.request(call, { path: "/api" }), compressFrom: GZIP_FROM });
}

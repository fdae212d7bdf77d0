// Finds the pods behind a Service's port.

import { json } from "node:stream/consumers";
import type * as core from "../../api/gen/core/v1.ts";
import type * as discovery from "../../api/gen/discovery/v1.ts";
import { usablePort } from "../../api/rules/endpoint-slices.ts";
import { relay } from "../../rpc/proxy/relay.ts";
import { readyEndpoints, SERVICE_NAME_LABEL } from "../page/model/endpoints.ts";
import type { UpstreamRequestBuilder } from "./upstream.ts";

export interface Backend {
  pod: string;
  port: number;
}

/** Milliseconds. */
const TIMEOUT = 30_000;

async function get<T>(upstream: UpstreamRequestBuilder, url: string): Promise<T> {
  const request = await upstream({ url, headers: {} });
  const { status, body } = await relay(request, undefined, AbortSignal.timeout(TIMEOUT));
  request.answered(status);
  const value = await json(body);
  if (status !== 200) throw new Error((value as { message?: string }).message);
  return value as T;
}

/** Returns the ready pods, at least one. Throws an Error with a message for the user. */
export async function serviceBackends(
  upstream: UpstreamRequestBuilder,
  namespace: string,
  service: string,
  number: number,
): Promise<Backend[]> {
  const [{ spec }, { items }] = await Promise.all([
    get<core.Service>(upstream, `/api/v1/namespaces/${namespace}/services/${service}`),
    get<{ items: discovery.EndpointSlice[] | null }>(
      upstream,
      `/apis/discovery.k8s.io/v1/namespaces/${namespace}/endpointslices?labelSelector=${SERVICE_NAME_LABEL}=${service}`,
    ),
  ]);
  const servicePort = spec?.ports?.find((one) => one.port === number && one.protocol === "TCP");
  if (!servicePort) throw new Error(`The Service has no TCP port ${number}.`);
  const backends = (items ?? []).flatMap((slice) => {
    const port = usablePort(slice, servicePort.name);
    return readyEndpoints(slice).flatMap(({ targetRef }) =>
      port && targetRef?.kind === "Pod" ? { pod: targetRef.name!, port } : [],
    );
  });
  if (backends.length === 0) throw new Error("The Service has no ready pod.");
  return backends;
}

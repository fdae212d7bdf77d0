// The API workloads, in the order in which they run.
import { NUMBER, type Prepared } from "./connection.ts";
import type { Load } from "./load.ts";
import { configMap, database, deployment, pod } from "./objects.ts";
import type { Subscription } from "./subscribers.ts";

export interface Workload extends Load {
  what: string;
  /** Concurrent load from another client. */
  beside?: Load & { what: string };
  /** The target ratio to upstream's throughput, for a cold server on all CPUs. */
  aim?: string;
  /** The target ratio of CPU time, if it is not that of all concurrent requests. */
  cpuAim?: string;
  /** Watches that are open meanwhile. The workload ends when they have all its events. */
  watched?: Subscription;
}

export interface Sizes {
  /** Requests of each workload that changes or deletes objects. */
  changes: number;
  /** The duration of each read workload. */
  seconds: number;
}

const FIRST = 300;
const BULK = 2000;
export const MANY = 16;
export const NAME: string = `shop-${NUMBER}`;
export const PROTOBUF = "application/vnd.kubernetes.protobuf";
export const APPLY = "application/apply-patch+yaml";
export const STRATEGIC = "application/strategic-merge-patch+json";

export const send = (
  method: Prepared["method"],
  path: string,
  object: object,
  type = "application/json",
): Prepared => ({
  method,
  path,
  type,
  body: JSON.stringify(object),
});

export const updateConfigMap = (namespace: string, name: string): Prepared =>
  send("PUT", `/api/v1/namespaces/${namespace}/configmaps/${name}`, configMap(name, NUMBER));

/** The first writes to a new server, sent in sequence as a test suite sends them. */
export const firstCreates = (namespace: string): Workload => ({
  what: `create ${FIRST} pods, one at a time`,
  request: send("POST", `/api/v1/namespaces/${namespace}/pods`, pod(NAME)),
  requests: FIRST,
  aim: "≥ 2.5×",
});

/** Each workload uses the objects that earlier ones created. */
export function workloads(namespace: string, { changes, seconds }: Sizes): Workload[] {
  const pods = `/api/v1/namespaces/${namespace}/pods`;
  const deployments = `/apis/apps/v1/namespaces/${namespace}/deployments`;
  const databases = `/apis/example.com/v1/namespaces/${namespace}/databases`;
  const create = send("POST", pods, pod(NAME));
  const get: Load = {
    request: { method: "GET", path: `${pods}/${NAME}` },
    modulus: FIRST + BULK,
    seconds,
  };
  const list = (query = "", accept?: string): Load => ({
    request: { method: "GET", path: pods + query, accept },
    seconds,
  });
  // At one rate for both servers, and with a value that no pod has yet.
  const changing = (value: string) => ({
    what: "changes",
    request: send(
      "PATCH",
      `${pods}/${NAME}`,
      { metadata: { annotations: { "example.com/build": value } } },
      STRATEGIC,
    ),
    modulus: FIRST + BULK,
    perSecond: 50,
  });
  const status = { status: { phase: "Running", conditions: [{ type: "Ready", status: "True" }] } };
  const apply = send(
    "PATCH",
    `${deployments}/${NAME}?fieldManager=bench`,
    deployment(NAME, 1),
    APPLY,
  );
  const some = { requests: changes, inFlight: MANY };
  return [
    firstCreates(namespace),
    {
      what: "create pods",
      request: create,
      from: FIRST,
      requests: BULK,
      inFlight: MANY,
      aim: "≥ 5×",
    },
    { what: "get a pod", ...get, inFlight: MANY },
    {
      what: "patch a pod's status",
      request: send("PATCH", `${pods}/${NAME}/status`, status, STRATEGIC),
      ...some,
    },
    { what: "apply a new Deployment", request: apply, ...some },
    {
      what: "update a Deployment",
      request: send("PUT", `${deployments}/${NAME}`, deployment(NAME, 2)),
      ...some,
    },
    {
      what: "create custom objects",
      request: send("POST", databases, database(NAME)),
      requests: BULK,
      inFlight: MANY,
      aim: "≥ 5×",
    },
    { what: "list changing pods", ...list(), beside: changing("2") },
    {
      what: "list changing pods in protobuf",
      ...list("", PROTOBUF),
      beside: changing("3"),
    },
    {
      what: "list changing pods with gzip",
      request: { ...list().request, acceptsGzip: true },
      seconds,
      beside: changing("5"),
    },
    {
      what: "list changing pods in protobuf with gzip",
      request: { ...list("", PROTOBUF).request, acceptsGzip: true },
      seconds,
      beside: changing("6"),
    },
    { what: "list 500 changing pods", ...list("?limit=500"), beside: changing("4") },
    {
      what: "get a pod, one at a time, beside lists",
      ...get,
      inGo: true,
      beside: { what: "lists", request: list().request, inGo: true },
      aim: "≥ 2×",
    },
    {
      what: "get a pod, one at a time, beside lists on its connection",
      ...get,
      inGo: true,
      alongside: list().request,
      aim: "≥ 2×",
    },
    { what: "delete a pod", request: { method: "DELETE", path: `${pods}/${NAME}` }, ...some },
  ];
}

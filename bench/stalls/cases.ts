// The expensive operations: requests beyond the limits, requests just within them, and misbehaving
// pods.
import { closeSync, mkdirSync, openSync } from "node:fs";
import { join } from "node:path";
import { times } from "../../src/apiserver/testing/dimensions.ts";
import {
  CONFIG_MAPS,
  keys,
  overLimitRequests,
  pod,
  post,
  prepareOverLimitRequests,
  yaml,
} from "../../src/apiserver/testing/past-limits.ts";
import {
  type RawRequest,
  send,
  types,
  WIDGETS,
  widget,
} from "../../src/apiserver/testing/raw-requests.ts";
import { mount } from "../../src/platform/linux/mount.ts";
import type { TestApiServer } from "../../src/testing/api-server.ts";
import { ok } from "../cluster.ts";
import { until } from "../processes.ts";

export interface Target extends Pick<TestApiServer, "server" | "ca" | "admin" | "call"> {
  data: string;
  dns: { host: string; port: number };
}

type Case = [name: string, run: () => Promise<unknown>];

const PODS = "/api/v1/namespaces/default/pods";
const CRDS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";

const apply = (n: number): RawRequest => ({
  method: "PATCH",
  path: `${CONFIG_MAPS}/m${n}?fieldManager=bench`,
  type: types.apply,
  body: { apiVersion: "v1", kind: "ConfigMap", metadata: { name: `m${n}` }, data: keys(n) },
});
const dryRun = (request: RawRequest): RawRequest => ({
  ...request,
  path: `${request.path}?dryRun=All`,
});
const variables = times(10_000, (i) => ({ name: `V${i}` }));
const reorder = {
  spec: { containers: [{ name: "c", "$setElementOrder/env": variables.toReversed() }] },
};

const withinLimits: [name: string, request: RawRequest, code: number][] = [
  ["apply of 5000 keys", apply(5000), 201],
  ["apply of 50,000 keys", apply(50_000), 201],
  ["a custom object with 50,000 keys", post(WIDGETS, widget("keys", { map: keys(50_000) })), 201],
  [
    "a custom object with 95,000 keys",
    dryRun(post(WIDGETS, widget("more", { map: keys(95_000) }))),
    201,
  ],
  [
    "a pod with 30,000 ports",
    dryRun(pod({ ports: times(30_000, (i) => ({ containerPort: i + 1 })) })),
    201,
  ],
  ["a pod with 10,000 variables", pod({ env: variables }), 201],
  [
    "a patch that reorders them",
    { method: "PATCH", path: `${PODS}/p`, type: types.strategic, body: reorder },
    422,
  ],
  [
    "10,000 YAML anchors",
    dryRun(yaml(`[${times(10_000, (i) => `&a${i} ${i}, *a${i}`).join(", ")}]`)),
    201,
  ],
];

function requestCase(target: Target, name: string, request: RawRequest, code: number): Case {
  // Encoded beforehand: the probes share this thread.
  const { body } = request;
  const encoded =
    typeof body === "object" && !(body instanceof Uint8Array)
      ? { ...request, body: JSON.stringify(body) }
      : request;
  const run = async (): Promise<void> => {
    const response = await send(target, encoded);
    if (response.code !== code)
      throw new Error(`${name}: ${response.code} ${response.text.slice(0, 300)}`);
  };
  return [name, run];
}

function definition(i: number, fields: number): object {
  const properties = Object.fromEntries(
    times(fields, (f) => [`field${f}`, { type: "string", description: "word ".repeat(40) }]),
  );
  const versions = [
    {
      name: "v1",
      served: true,
      storage: true,
      schema: { openAPIV3Schema: { type: "object", properties } },
    },
  ];
  const group = `g${i % 30}.example.com`;
  return {
    metadata: { name: `k${i}s.${group}` },
    spec: { group, scope: "Cluster", names: { kind: `K${i}`, plural: `k${i}s` }, versions },
  };
}

/** Creates a pod, and resolves to its UID once its container's state contains `state`. */
async function runPod(
  { call }: Target,
  name: string,
  state: string,
  container: object,
  volumes: object[] = [],
): Promise<string> {
  const containers = [
    {
      name: "c",
      image: "kubun.dev/bun",
      imagePullPolicy: "IfNotPresent",
      args: ["-e", "setInterval(() => {}, 1e6)"],
      ...container,
    },
  ];
  await call("POST", PODS, {
    metadata: { name },
    spec: { runtimeClassName: "bun", containers, volumes },
  });
  const reached = async (): Promise<string | undefined> => {
    const { body } = await call("GET", `${PODS}/${name}`);
    return JSON.stringify(body.status.containerStatuses?.[0].state ?? "").includes(state)
      ? body.metadata.uid
      : undefined;
  };
  return until(`pod ${name} is ${state}`, 60, reached, 100);
}

async function silentMount(target: Target, seconds: number): Promise<void> {
  const volume = { name: "v", emptyDir: { sizeLimit: "1Gi" } };
  const uid = await runPod(
    target,
    "fuse",
    "running",
    { volumeMounts: [{ name: "v", mountPath: "/v" }] },
    [volume],
  );
  const point = join(target.data, "node/kubelet/pods", uid, "volumes/kubernetes.io~empty-dir/v/m");
  mkdirSync(point);
  // Nobody reads the kernel's requests from it.
  const fd = openSync("/dev/fuse", "r+");
  try {
    mount(
      "silent",
      point,
      "fuse.silent",
      0,
      `fd=${fd},rootmode=40000,user_id=0,group_id=0,allow_other`,
    );
    const { body } = await target.call("GET", "/api/v1/nodes");
    await target.call("GET", `/api/v1/nodes/${body.items[0].metadata.name}/proxy/stats/summary`);
    await Bun.sleep(seconds * 1000);
  } finally {
    closeSync(fd);
  }
}

/** What happens between two cases is not measured. */
export async function* cases(target: Target, quick: boolean): AsyncGenerator<Case> {
  await prepareOverLimitRequests(target);
  for (const [name, request, code] of [...overLimitRequests, ...withinLimits])
    yield requestCase(target, name, request, code);

  const env = times(40, (i) => ({
    name: `V${i}`,
    value: i === 0 ? "x".repeat(100) : `$(V${i - 1})$(V${i - 1})`,
  }));
  yield [
    "a pod whose variables double 40 times",
    () => runPod(target, "doubling", "exceed the limit", { env }),
  ];
  yield ["a mount that does not respond", () => silentMount(target, quick ? 2 : 25)];
  const flood = [
    process.execPath,
    join(import.meta.dirname, "dns-flood.ts"),
    target.dns.host,
    `${target.dns.port}`,
    quick ? "2" : "20",
  ];
  yield ["a flood of DNS queries", () => ok(flood)];

  const count = quick ? 30 : 300;
  for (let i = 0; i < count; i++) await target.call("POST", CRDS, definition(i, 280));
  const accept = "application/com.github.proto-openapi.spec.v2@v1.0+protobuf";
  yield requestCase(
    target,
    `the OpenAPI v3 index of ${count} CRDs`,
    { method: "GET", path: "/openapi/v3" },
    200,
  );
  yield requestCase(
    target,
    `OpenAPI v2 of ${count} CRDs`,
    { method: "GET", path: "/openapi/v2", headers: { accept } },
    200,
  );
}

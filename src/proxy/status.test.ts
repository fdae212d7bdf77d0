import { expect, jest, spyOn, test } from "bun:test";
import { componentInfo } from "../api/features/z-pages.ts";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { logger } from "../platform/log.ts";
import { proxyOptions } from "./settings.ts";
import {
  handleHealthRequest,
  handleStatusRequest,
  isNodeTerminating,
  serveStatus,
} from "./status.ts";

const described = componentInfo("kube-proxy", proxyOptions, { kubernetesVersion: "1.36" }, []);
const status = {
  componentInfo: described,
  notReady: () => undefined as string | undefined,
  isNodeTerminating: false,
  mode: "nftables" as const,
  syncHealth: { isStuck: false, lastUpdated: 0 as number | undefined },
  metrics: { text: () => "kubeproxy_x 1\n", recordHealthCheck() {} },
};
const request = async (
  answer: typeof handleStatusRequest,
  path: string,
  changed: Partial<typeof status> = {},
) => {
  const response = await answer({ ...status, ...changed }, new Request(`http://node${path}`));
  return [response.status, await response.text()] as const;
};

test("/healthz reports whether the node is eligible, and /livez only whether the proxy is healthy", async () => {
  const [code, body] = await request(handleHealthRequest, "/healthz");
  expect(code).toBe(200);
  expect(JSON.parse(body)).toMatchObject({
    healthy: true,
    nodeEligible: true,
    lastUpdated: expect.any(String),
  });
  expect((await request(handleHealthRequest, "/healthz", { isNodeTerminating: true }))[0]).toBe(
    503,
  );
  expect((await request(handleHealthRequest, "/livez", { isNodeTerminating: true }))[0]).toBe(200);
});

test("the health checks have upstream's content type", () => {
  const { headers } = handleHealthRequest(status, new Request("http://node/livez"));
  expect(headers.get("content-type")).toBe("application/json");
});

test.each<[string, Partial<typeof status>, number[]]>([
  ["the API server is down", { notReady: () => "watch of services: refused" }, [200, 200, 503]],
  ["a change stays unapplied", { syncHealth: { isStuck: true, lastUpdated: 0 } }, [503, 503, 503]],
  [
    "the first sync has not run",
    { notReady: () => "waiting", syncHealth: { isStuck: false, lastUpdated: undefined } },
    [503, 200, 503],
  ],
])("/healthz, /livez and /readyz while %s", async (_, changed, expected) => {
  const answers = await Promise.all(
    ["/healthz", "/livez", "/readyz"].map((path) => request(handleHealthRequest, path, changed)),
  );
  expect(answers.map(([code]) => code)).toEqual(expected);
});

test("the proxy mode and metrics are served only on the metrics address", async () => {
  expect(await request(handleStatusRequest, "/proxyMode")).toEqual([200, "nftables"]);
  expect(await request(handleStatusRequest, "/metrics")).toEqual([200, "kubeproxy_x 1\n"]);
  expect((await request(handleStatusRequest, "/flagz"))[1]).toContain(
    "\nkubernetes-version=1.36\n",
  );
  expect((await request(handleStatusRequest, "/livez"))[0]).toBe(200);
  for (const path of ["/proxyMode", "/metrics", "/flagz"])
    expect((await request(handleHealthRequest, path))[0]).toBe(404);
});

test("a node is ineligible once it is being deleted or has the autoscaler's taint", () => {
  const node = (metadata: object, taints: { key: string }[] = []) =>
    ({ metadata, spec: { taints } }) as coreV1.Node;
  expect(isNodeTerminating(node({}, [{ key: "other" }]))).toBe(false);
  expect(isNodeTerminating(node({ deletionTimestamp: "2026-01-01T00:00:00Z" }))).toBe(true);
  expect(isNodeTerminating(node({}, [{ key: "ToBeDeletedByClusterAutoscaler" }]))).toBe(true);
});

test("a requested address that is in use is logged, and served once it is free", async () => {
  const host = "127.0.0.1";
  using other = Bun.listen({ hostname: host, port: 0, socket: { data() {} } });
  const { port } = other;
  const log = logger("kube-proxy");
  using error = spyOn(log, "error").mockImplementation(() => {});
  const health = [{ host, port, flag: "healthz-bind-address" }];
  await using cleanup = new AsyncDisposableStack();
  jest.useFakeTimers();
  try {
    for (const server of serveStatus(status, { health, status: [{ host, port }] }, log))
      cleanup.defer(() => server.stop());
    other.stop(true);
    jest.advanceTimersByTime(5000);
  } finally {
    jest.useRealTimers();
  }
  expect(error.mock.calls.map(([message, , fields]) => [message, fields])).toEqual([
    ["Failed to listen on --healthz-bind-address; retrying", { address: `${host}:${port}` }],
  ]);
  expect((await fetch(`http://${host}:${port}/livez`)).status).toBe(200);
});

test("/healthz of an ineligible node still shows that each family's rules are healthy", async () => {
  const [, body] = await request(handleHealthRequest, "/healthz", { isNodeTerminating: true });
  expect(JSON.parse(body)).toMatchObject({
    healthy: true,
    nodeEligible: false,
    status: { IPv4: { healthy: true }, IPv6: { healthy: true } },
  });
});

test("/metrics/slis counts the pings of the metrics address", async () => {
  expect(await request(handleStatusRequest, "/healthz/ping")).toEqual([200, "ok"]);
  expect((await request(handleStatusRequest, "/metrics/slis"))[1]).toContain(
    'kubernetes_healthcheck{name="ping",type="healthz"} 1',
  );
});

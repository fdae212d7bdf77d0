import { expect, test } from "bun:test";
import type { KubeObject } from "../../api/object.ts";
import { WatchCache } from "../storage/watch-cache.ts";
import {
  allChecksPassed,
  failedCheck,
  localAvailability,
  serviceProblem,
  withAvailable,
} from "./availability.ts";
import type { RemoteService } from "./service-resolver.ts";

const service = {
  spec: { service: { namespace: "tools", name: "other", port: 443 } },
} as unknown as RemoteService;

function problem(spec: object | undefined, slice?: object) {
  const of = (name: string, labels: object, object: object | undefined) => {
    const watchCache = new WatchCache(name);
    watchCache.startLoad().commit(1);
    const metadata = { name: "other", namespace: "tools", labels };
    if (object) watchCache.apply("tools/other", 2, { metadata, ...object } as KubeObject, 0);
    return watchCache;
  };
  const watchCaches: Record<string, WatchCache> = {
    services: of("services", {}, spec && { spec }),
    endpointslices: of("endpointslices", { "kubernetes.io/service-name": "other" }, slice),
  };
  return serviceProblem(
    { mustFind: (_: string, __: string, plural: string) => ({ watchCache: watchCaches[plural]! }) },
    service,
  );
}

const ports = [{ name: "https", port: 443 }];
const endpoints = [{ addresses: ["10.0.0.1"] }];

test("Service problems are reported with upstream's messages", () => {
  expect(problem(undefined)).toMatchObject({
    reason: "ServiceNotFound",
    message: 'service/other in "tools" is not present',
  });
  expect(problem({ ports: [{ port: 80 }] })).toMatchObject({
    reason: "ServicePortError",
    message: 'service/other in "tools" is not listening on port 443',
  });
  expect(problem({ ports })).toMatchObject({
    reason: "EndpointsNotFound",
    message: 'cannot find endpointslices for service/other in "tools"',
  });
  const missing = {
    status: "False",
    reason: "MissingEndpoints",
    message: 'endpointslices for service/other in "tools" have no addresses with port name "https"',
  };
  expect(problem({ ports }, { endpoints, ports: [{ name: "http", port: 80 }] })).toEqual(missing);
  const unready = [{ addresses: ["10.0.0.1"], conditions: { ready: false } }];
  expect(
    problem({ ports }, { endpoints: unready, ports: [{ name: "https", port: 8443 }] }),
  ).toEqual(missing);
  expect(problem({ ports }, { endpoints, ports: [{ name: "https", port: 8443 }] })).toBeUndefined();
  expect(problem({ type: "ExternalName", externalName: "a.example.com" })).toBeUndefined();
});

test("lastTransitionTime changes only with the status", () => {
  const first = withAvailable([], failedCheck("no"), "2026-01-01T00:00:00Z");
  expect(withAvailable(first, failedCheck("no"), "2026-01-02T00:00:00Z")).toBe(first);
  const [other] = withAvailable(first, failedCheck("not now"), "2026-01-02T00:00:00Z");
  expect(other).toMatchObject({ message: "not now", lastTransitionTime: "2026-01-01T00:00:00Z" });
  const [there] = withAvailable(first, allChecksPassed, "2026-01-02T00:00:00Z");
  expect(there).toMatchObject({ status: "True", lastTransitionTime: "2026-01-02T00:00:00Z" });
  expect(localAvailability.reason).toBe("Local");
});

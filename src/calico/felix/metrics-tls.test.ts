import { expect, test } from "bun:test";
import { healthEndpoints } from "../../platform/health-endpoints.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { type Environment, felixEnvironment } from "../node/environment.ts";
import { Felix } from "./felix.ts";

test("metrics that are meant for TLS are not served over plain HTTP", () => {
  const code = (env: Environment): number => {
    const felix = new Felix({
      transport: new MemoryApi(),
      nodeName: "a",
      tableName: "a",
      podNetworks: [],
      overrides: felixEnvironment(env).spec,
    });
    return healthEndpoints({
      notReady: () => undefined,
      metrics: () => "",
      metricsForbidden: () => felix.metricsDisabledReason(),
    })("/metrics").status;
  };
  expect([
    code({}),
    code({ FELIX_PROMETHEUSMETRICSCERTFILE: "/a" }),
    code({ FELIX_PROMETHEUSMETRICSCAFILE: "/a" }),
  ]).toEqual([200, 403, 403]);
});

// The effect of --runtime-config on API clients.
//
// @integration

import { expect, test } from "bun:test";
import { FeatureGates, gatesOf } from "../api/features/gates.ts";
import { resourceKinds } from "../api/kinds/mod.ts";
import { MemoryStore } from "../store/memory.ts";
import { startApiServer } from "../testing/api-server.ts";
import { BASELINE_VERSION, baselineGates } from "../testing/default-version.ts";
import { lacks } from "../testing/needs.ts";
import { isServed, runtimeConfig, runtimeConfigWarnings } from "./model/runtime-config.ts";

const gated = new FeatureGates(
  { MutatingAdmissionPolicy: true, StorageVersionMigrator: true },
  BASELINE_VERSION,
);
const { parse } = runtimeConfig;
const left = (text: string) =>
  new Set(
    resourceKinds
      .filter((kind) => isServed(kind, gated, parse(text)))
      .map((kind) => `${kind.group}/${kind.version}`),
  );

test("the most specific key wins", () => {
  expect(left("api/v1=true,batch/v1/jobs,api/all=false")).toEqual(
    new Set(["/v1", "batch/v1", "metrics.k8s.io/v1beta1"]),
  );
  expect(
    left(
      "api/beta=true,storagemigration.k8s.io/v1beta1=0,metrics.k8s.io/v1beta1=false,api/all=false",
    ),
  ).toEqual(
    new Set([
      "admissionregistration.k8s.io/v1beta1",
      "networking.k8s.io/v1beta1",
      "resource.k8s.io/v1beta1",
      "resource.k8s.io/v1beta2",
      "storage.k8s.io/v1beta1",
    ]),
  );
  expect(parse("v1/secrets=false, api/legacy=false,,apps/v1=")).toEqual({
    "/v1/secrets": false,
    "apps/v1": true,
  });
});

test.each([
  ["batch=false", "invalid key batch: it is GROUP/VERSION or"],
  ["batch/v1/Job=false", "with the plural in lower case"],
  ["batch/v1=no", "invalid value of batch/v1=no"],
])("%s is refused", (text, message) => {
  expect(() => parse(text)).toThrow(message);
});

test("keys without effect cause a warning", () => {
  const config = parse(
    "api/alpha=true,batch/v1=true,resource.k8s.io/v1alpha3=true,storagemigration.k8s.io/v1beta1=true",
  );
  expect(runtimeConfigWarnings(config, resourceKinds, baselineGates)).toEqual([
    "--runtime-config resource.k8s.io/v1alpha3=true is ignored: this server has no such version or resource",
    "--runtime-config storagemigration.k8s.io/v1beta1=true needs --feature-gates StorageVersionMigrator=true",
  ]);
});

test.skipIf(lacks("kubectl"))(
  "a disabled API is neither served nor in discovery, and its objects stay stored",
  async () => {
    const store = new MemoryStore();
    const budgets = "/apis/policy/v1/namespaces/default/poddisruptionbudgets";
    {
      await using s = await startApiServer({ store });
      expect((await s.call("POST", budgets, { metadata: { name: "kept" }, spec: {} })).code).toBe(
        201,
      );
    }
    {
      const off =
        "policy/v1=false,batch/v1/cronjobs=false,autoscaling/v2=false,authentication.k8s.io/v1/tokenreviews=false";
      await using s = await startApiServer({ store, runtimeConfig: parse(off) });
      const code = async (path: string, body?: object) =>
        (await s.call(body ? "POST" : "GET", path, body)).code;
      for (const path of [
        budgets,
        `${budgets}/kept`,
        `${budgets}?watch=1`,
        "/apis/policy/v1",
        "/apis/batch/v1/cronjobs",
      ])
        expect([path, await code(path)]).toEqual([path, 404]);
      expect(
        await code("/apis/authentication.k8s.io/v1/tokenreviews", { spec: { token: "x" } }),
      ).toBe(404);
      expect(await code("/apis/batch/v1/jobs")).toBe(200);
      const listed = await s.kubectl(["api-resources"]);
      expect(listed).not.toMatch(/poddisruptionbudgets|cronjobs|tokenreviews/);
      expect(listed).toMatch(/horizontalpodautoscalers .* autoscaling\/v1 /);
      expect(Object.keys((await s.call("GET", "/openapi/v3")).body.paths)).not.toContain(
        "apis/policy/v1",
      );
    }
    await using s = await startApiServer({ store });
    expect((await s.call("GET", `${budgets}/kept`)).code).toBe(200);
  },
);

test("turning off an API that only a later Kubernetes version has causes no warning", () => {
  const config = runtimeConfig.parse("metrics.k8s.io/v1=false,missing.k8s.io/v1=false");
  expect(
    runtimeConfigWarnings(config, resourceKinds, gatesOf({ kubernetesVersion: "1.36" })),
  ).toEqual([expect.stringContaining("missing.k8s.io/v1=false is ignored")]);
});

test("deleting a DeviceTaintRule returns the object as v1beta2, and a Status as v1", async () => {
  await using s = await startApiServer({ runtimeConfig: parse("resource.k8s.io/v1beta2=true") });
  for (const [version, kind] of Object.entries({ v1beta2: "DeviceTaintRule", v1: "Status" })) {
    const rules = `/apis/resource.k8s.io/${version}/devicetaintrules`;
    const spec = { taint: { key: "example.com/a", effect: "NoSchedule" } };
    await s.call("POST", rules, { metadata: { name: "a" }, spec });
    const { code, body } = await s.call("DELETE", `${rules}/a`);
    expect([code, body.kind]).toEqual([200, kind]);
  }
});

// The effect of feature gates on API clients.
import { expect, test } from "bun:test";
import { MemoryStore } from "../store/memory.ts";
import { startApiServer } from "../testing/api-server.ts";

const pod = (name: string, spec: object) => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name },
  spec: {
    os: { name: "linux" },
    containers: [{ name: "a", image: "a", lifecycle: { stopSignal: "SIGINT" } }],
    ...spec,
  },
});
const larger = {
  tolerations: [{ key: "cores", operator: "Gt", value: "8", effect: "NoSchedule" }],
};
const PATH = "/api/v1/namespaces/default/pods";

test("without gates an alpha field is dropped, and an alpha value refused", async () => {
  await using s = await startApiServer({ disabledAdmission: ["ServiceAccount"] });
  const created = await s.call("POST", PATH, pod("a", {}));
  expect([created.code, created.body.spec.containers[0].lifecycle]).toEqual([201, undefined]);
  const refused = await s.call("POST", PATH, pod("b", larger));
  expect([refused.code, refused.body.message]).toEqual([
    422,
    'Pod "b" is invalid: spec.tolerations[0].operator: Unsupported value: "Gt": supported values: "Equal", "Exists", "Lt", "Gt"',
  ]);
});

test("with their gates on, an alpha field and value are accepted, and are kept when the gates are turned off", async () => {
  const store = new MemoryStore();
  const options = { store, disabledAdmission: ["ServiceAccount"] };
  {
    await using s = await startApiServer({
      ...options,
      featureGates: { ContainerStopSignals: true, TaintTolerationComparisonOperators: true },
    });
    const created = await s.call("POST", PATH, pod("a", larger));
    expect([created.code, created.body.spec.containers[0].lifecycle]).toEqual([
      201,
      { stopSignal: "SIGINT" },
    ]);
    const metrics = await fetch(`${s.server}/metrics`, { tls: { ca: s.ca, ...s.admin } });
    expect(await metrics.text()).toContain(
      'kubernetes_feature_enabled{name="ContainerStopSignals",stage="ALPHA"} 1',
    );
  }
  await using s = await startApiServer(options);
  const labelled = await s.call(
    "PATCH",
    `${PATH}/a`,
    { metadata: { labels: { seen: "yes" } } },
    "application/merge-patch+json",
  );
  expect([labelled.code, labelled.body.spec.containers[0].lifecycle]).toEqual([
    200,
    { stopSignal: "SIGINT" },
  ]);
});

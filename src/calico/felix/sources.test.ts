import { expect, test } from "bun:test";
import { InformerFactory } from "../../client/informer.ts";
import { builtin } from "../../client/resources.ts";
import { logger } from "../../platform/log.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { until } from "../../testing/until.ts";
import { type PolicySink, PolicySources, policyKinds } from "./sources.ts";

test("an edit with an invalid selector leaves the last valid policy in force", async () => {
  const api = new MemoryApi();
  const policies = policyKinds.find(({ kind }) => kind === "GlobalNetworkPolicy")!;
  await api.create(builtin("apiextensions.k8s.io/v1/CustomResourceDefinition"), {
    metadata: { name: `${policies.resource}.${policies.group}` },
    status: { conditions: [{ type: "Established", status: "True" }] },
  });
  await api.create(policies, { metadata: { name: "deny" }, spec: { order: 1 } });
  const orders = new Map<string, number | undefined>();
  const sink: Partial<PolicySink> = {
    setPolicy: (name, policy) => orders.set(name, policy?.order),
  };
  await using informers = new InformerFactory(api);
  const sources = new PolicySources(informers, sink as PolicySink, logger("felix"));
  await sources.start();
  await api.patch({ ...policies, name: "deny" }, "merge", { spec: { selector: "(all()" } });
  await api.create(policies, { metadata: { name: "later" }, spec: { order: 2 } });
  await until("the later policy", () => orders.size === 2);
  expect([...orders.values()]).toEqual([1, 2]);
  expect([...sources.invalidObjects]).toEqual([
    ["GlobalNetworkPolicy deny", "expected ), found the end"],
  ]);
  await api.delete({ ...policies, name: "deny" });
  await until("the deletion", () => sources.invalidObjects.size === 0);
});

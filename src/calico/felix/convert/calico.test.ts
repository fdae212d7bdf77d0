import { expect, test } from "bun:test";
import { type CalicoPolicy, calicoPolicy } from "./calico.ts";

test("an HTTP rule, which only upstream's CRDs accept, allows nothing", () => {
  const ingress = [
    { action: "Allow", http: { methods: ["GET"] } },
    { action: "Allow", protocol: "TCP" },
  ];
  const policy = {
    metadata: { name: "p", namespace: "x" },
    spec: { ingress },
  } as unknown as CalicoPolicy;
  expect(calicoPolicy(policy).ingress?.map(({ path }) => path)).toEqual(["spec.ingress[1]"]);
});

test("in a global policy, notSelector alone does not require an endpoint", () => {
  const spec = { ingress: [{ action: "Deny" as const, source: { notSelector: "has(trusted)" } }] };
  expect(calicoPolicy({ metadata: { name: "p" }, spec }).ingress?.[0]?.source).toEqual({
    notSelector: { op: "has", key: "trusted" },
  });
});

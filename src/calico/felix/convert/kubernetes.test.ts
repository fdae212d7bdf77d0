import { expect, test } from "bun:test";
import type * as coreV1 from "../../../api/gen/core/v1.ts";
import { memberOfPod, networkPolicy } from "./kubernetes.ts";

test("an invalid peer matches nothing, and the rest of its policy applies", () => {
  const rules = (...cidrs: string[]) =>
    networkPolicy({
      metadata: { name: "p", namespace: "x" },
      spec: {
        policyTypes: ["Ingress"],
        ingress: [{ from: cidrs.map((cidr) => ({ ipBlock: { cidr } })) }],
      },
    }).ingress;
  expect(rules("10.0.0.300/8")).toEqual([]);
  expect(rules("10.0.0.300/8", "10.0.0.0/8")).toHaveLength(1);
});

test("host-network and terminated pods are not endpoints", () => {
  const pod = (spec: object, phase: string) =>
    ({
      metadata: { name: "p", namespace: "x" },
      spec: { containers: [], ...spec },
      status: { phase, podIP: "10.0.0.2" },
    }) as unknown as coreV1.Pod;
  expect(memberOfPod(pod({}, "Running"), [])?.addresses).toEqual(["10.0.0.2"]);
  expect(memberOfPod(pod({ hostNetwork: true }, "Running"), [])).toBeUndefined();
  expect(memberOfPod(pod({}, "Succeeded"), [])).toBeUndefined();
});

import { afterEach, expect, test } from "bun:test";
import { DEFAULT_VERSION } from "../api/version.ts";
import { specOf } from "./spec.ts";

afterEach(() => void delete process.env.KUBUN_KUBERNETES_VERSION);

test("KUBUN_KUBERNETES_VERSION is the default version", () => {
  expect(specOf({}).kubernetesVersion).toBe(DEFAULT_VERSION);
  process.env.KUBUN_KUBERNETES_VERSION = "1.36";
  expect(
    [specOf({}), specOf({ kubernetesVersion: "1.37" })].map((spec) => spec.kubernetesVersion),
  ).toEqual(["1.36", "1.37"]);
  process.env.KUBUN_KUBERNETES_VERSION = "1.2";
  expect(() => specOf({})).toThrow("KUBUN_KUBERNETES_VERSION=1.2: Kubernetes 1.2 is not supported");
});

test("a feature gate that the scheduler does not follow is refused", () => {
  expect(() =>
    specOf({
      kubernetesVersion: "1.37",
      featureGates: { WorkloadWithJob: true, GenericWorkload: true },
    }),
  ).toThrow("featureGates: WorkloadWithJob=true is not supported");
});

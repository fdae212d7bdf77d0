import { expect, test } from "bun:test";
import type * as core from "../../api/gen/core/v1.ts";
import { Errors } from "../../api/validation/errors.ts";
import { defaultGates } from "../../testing/default-version.ts";
import { initIPFamilies } from "./ip-families.ts";

test("a cluster IP with leading zeros is rejected, unless the stored Service has it", () => {
  const addresses = { clusterIP: "10.96.0.010", clusterIPs: ["10.96.0.010"] };
  const resultOf = (before?: core.ServiceSpec): unknown[] => {
    const spec: core.ServiceSpec = { ...addresses };
    const errors = new Errors(defaultGates);
    initIPFamilies(spec, before, ["IPv4"], errors);
    return [errors.list.map(({ field }) => field), spec.ipFamilies];
  };
  expect(resultOf()).toEqual([["spec.clusterIPs[0]"], undefined]);
  expect(resultOf({ ...addresses, ipFamilies: ["IPv4"], ipFamilyPolicy: "SingleStack" })).toEqual([
    [],
    ["IPv4"],
  ]);
});

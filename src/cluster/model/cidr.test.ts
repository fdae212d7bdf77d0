import { describe, expect, test } from "bun:test";
import { checkClusterCidrs, parseCidr } from "./cidr.ts";

test("a CIDR with host bits set is rejected with a suggestion", () => {
  expect(() => parseCidr("10.1.2.3/16")).toThrow("did you mean 10.1.0.0/16?");
  expect(parseCidr("10.96.0.0/12")).toEqual({ family: "IPv4", base: 0x0a600000n, prefix: 12 });
});

test.each(["10.244.1", "10.244.0.0", "fd00::/129", "x/8", "10.0.0.0/33", "10.0.0.256/8"])(
  "%s is refused with an example",
  (text) => {
    expect(() => parseCidr(text)).toThrow('must be a network such as "10.244.0.0/16"');
  },
);

describe("networks that collide are refused", () => {
  test("pods and services", () => {
    expect(() => checkClusterCidrs("10.96.0.0/16", "10.96.0.0/12")).toThrow("overlap");
  });
  test("pod networks without room for a node", () => {
    expect(() => checkClusterCidrs("10.244.0.0/25", "10.96.0.0/12")).toThrow(
      "must be a /24 or larger",
    );
  });
});

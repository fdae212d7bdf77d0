import { expect, test } from "bun:test";
import { chooseNetworks } from "../machine/choose-networks.ts";
import { claimsOfRoutes } from "../machine/claims.ts";
import { checkPair } from "./cidr.ts";
import { checkFamily } from "./ip-family.ts";
import { podCidrOf } from "./node-layout.ts";

const options = { podCidr: "fd00:10:244::/56", controlPlanes: 1, controlPlaneOnly: false, simulatedNodes: 0 };

test("an IPv6-only cluster refuses what it does not support", () => {
  const check =
    (change: object, isRoot = true) =>
    () =>
      checkFamily({ ...options, ...change }, undefined, true, isRoot);
  expect(check({})).not.toThrow();
  expect(check({ controlPlanes: 3 })).toThrow("does not support --control-planes");
  expect(check({ simulatedNodes: 1 })).toThrow("does not support --simulated-nodes");
  expect(check({}, false)).toThrow("does not support rootless nodes");
  expect(check({ settings: { nodeIp: "192.0.2.1" } })).toThrow("need an IPv6 address");
  expect(() => checkFamily(options, { podCidr: "10.244.0.0/16" }, true, true)).toThrow("10.244.0.0/16, which can't change");
  expect(() => checkPair(options.podCidr, "10.96.0.0/12")).toThrow("of the same IP family");
});

test("an IPv6-only cluster avoids the machine's routes, and gives each node a /64", () => {
  const { podCidr, serviceCidr } = chooseNetworks({}, claimsOfRoutes([{ dst: "fd00:10:244::5", dev: "vpn0" }]), "IPv6");
  expect([podCidr, serviceCidr, podCidrOf(podCidr, 1)]).toEqual(["fd00:10:245::/56", "fd00:10:96::/112", "fd00:10:245:1::/64"]);
});

import { expect, test } from "bun:test";
import { chooseNetworks } from "../machine/choose-networks.ts";
import { cidrsUsedByRoutes } from "../machine/claims.ts";
import { checkClusterCidrs } from "./cidr.ts";
import { podCidrOf } from "./node-layout.ts";

test("pods and Services have the same IP family", () => {
  expect(() => checkClusterCidrs("fd00:10:244::/56", "10.96.0.0/12")).toThrow(
    "of the same IP family",
  );
});

test("an IPv6-only cluster avoids the machine's routes, and gives each node a /64", () => {
  const { podCidr, serviceCidr } = chooseNetworks(
    {},
    cidrsUsedByRoutes([{ dst: "fd00:10:244::5", dev: "vpn0" }]),
    "IPv6",
  );
  expect([podCidr, serviceCidr, podCidrOf(podCidr, 1)]).toEqual([
    "fd00:10:245::/56",
    "fd00:10:96::/112",
    "fd00:10:245:1::/64",
  ]);
});

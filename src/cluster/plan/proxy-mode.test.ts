import { expect, test } from "bun:test";
import { chooseProxyMode, type ProxyModeInputs } from "./proxy-mode.ts";

const rejected = { facts: { bridgeNetfilter: "loaded", nftablesError: "no numgen" } } as const;
const noModule = { facts: { bridgeNetfilter: "absent" } } as const;

const choose = (inputs: Partial<ProxyModeInputs>) =>
  chooseProxyMode({
    facts: { bridgeNetfilter: "loaded" },
    requested: undefined,
    network: undefined,
    hasEnforcedPolicies: false,
    allowsUnenforcedPolicies: false,
    ...inputs,
  });

test.each<[Partial<ProxyModeInputs>, string]>([
  [{}, "nftables"],
  [{ hasEnforcedPolicies: true }, "nftables"],
  [{ facts: { bridgeNetfilter: "absent", hasOwnCni: true } }, "nftables"],
  [rejected, "userspace"],
  [noModule, "userspace"],
  [{ requested: "userspace" }, "userspace"],
  [{ ...rejected, allowsUnenforcedPolicies: true, hasEnforcedPolicies: true }, "userspace"],
])("%j gives the mode %s", (inputs, mode) => {
  expect<string>(choose(inputs)).toBe(mode);
});

test.each<[Partial<ProxyModeInputs>, RegExp]>([
  [
    { ...rejected, hasEnforcedPolicies: true },
    /has enforced .*no numgen.*--allow-unenforced-policies/,
  ],
  [{ requested: "userspace", hasEnforcedPolicies: true }, /--allow-unenforced-policies/],
  [{ ...noModule, hasEnforcedPolicies: true }, /has enforced .*br_netfilter/],
  [{ ...rejected, requested: "nftables" }, /mode is nftables, but .*no numgen/],
  [{ ...rejected, network: { name: "calico" } }, /^Calico needs nftables/],
])("%j is refused", (inputs, message) => {
  expect(() => choose(inputs)).toThrow(message);
});

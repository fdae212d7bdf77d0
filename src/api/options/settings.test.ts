import { expect, test } from "bun:test";
import { duration, integer, list, optionalText } from "./option.ts";
import { flagsByField, flagsOf, settingsOf, withDefaults } from "./settings.ts";

const options = {
  maxPods: integer("N", 110, "pods that the node takes"),
  podCIDR: optionalText("CIDR", "the node's network"),
  staticPodPath: { ...optionalText("PATH", "static pods"), flag: "pod-manifest-path" },
  clusterDNS: list("IP", [], "name servers"),
  syncPeriod: duration(30_000, "between two looks"),
};

test("a flag's name derives from the setting's, unless the option overrides it", () => {
  expect(Object.keys(flagsOf(options))).toEqual([
    "max-pods",
    "pod-cidr",
    "pod-manifest-path",
    "cluster-dns",
    "sync-period",
  ]);
  expect(flagsByField(options)).toEqual({ staticPodPath: "pod-manifest-path" });
});

test("flag values are returned under the names of the settings", () => {
  const flags = {
    "max-pods": 7,
    "pod-manifest-path": "/etc/pods",
    "cluster-dns": ["10.0.0.10"],
    "sync-period": 1000,
    v: 2,
  };
  expect(settingsOf(options, flags)).toEqual({
    maxPods: 7,
    podCIDR: undefined,
    staticPodPath: "/etc/pods",
    clusterDNS: ["10.0.0.10"],
    syncPeriod: 1000,
  });
});

test("absent and undefined settings get their defaults", () => {
  expect(withDefaults(options, { maxPods: undefined, syncPeriod: 0 })).toMatchObject({
    maxPods: 110,
    clusterDNS: [],
    syncPeriod: 0,
  });
});

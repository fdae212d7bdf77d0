import { expect, test } from "bun:test";
import {
  type KubernetesVersion,
  kubernetesVersions,
  nearestVersion,
  parseKubernetesVersion,
} from "../../api/version.ts";
import { checkSupported, checkUpgrade, versionToFollow } from "./upgrade.ts";

const peers = (...versions: string[]) =>
  Object.fromEntries(versions.map((version, i) => [`https://192.0.2.${i + 1}:6443`, version]));

test("a version can be written with a v or a patch number", () => {
  expect(["1.36", "v1.36", "1.36.2", "v1.36.2"].map(parseKubernetesVersion)).toEqual([
    "1.36",
    "1.36",
    "1.36",
    "1.36",
  ]);
  expect(() => parseKubernetesVersion("1.32")).toThrow(
    "Kubernetes 1.32 is not supported: use 1.33, 1.34, 1.35, 1.36",
  );
  expect(parseKubernetesVersion("latest")).toBe("1.38");
  for (const wrong of ["", "36", "1", "1.36.x", "stable"])
    expect(() => parseKubernetesVersion(wrong)).toThrow("must be one of 1.33, 1.34, 1.35, 1.36");
});

test("a cluster is upgraded one minor version at a time, and never downgraded", () => {
  checkUpgrade("1.33", "1.34", peers());
  expect(() => checkUpgrade("1.33", "1.35", peers())).toThrow("upgrade to 1.34 first");
  checkUpgrade("1.35", "1.35", peers());
  checkUpgrade("1.35", "1.36", peers());
  expect(() => checkUpgrade("1.35", "1.37", peers())).toThrow("upgrade to 1.36 first");
  expect(() => checkUpgrade("1.36", "1.35", peers())).toThrow("cannot be downgraded");
});

test("API servers stay within one minor version of each other", () => {
  checkUpgrade("1.36", "1.37", peers("v1.36.8+kubun", "v1.37.3+kubun"));
  expect(() => checkUpgrade("1.36", "1.37", peers("v1.36.8+kubun", "v1.35.0+kubun"))).toThrow(
    "https://192.0.2.2:6443 is still v1.35.0",
  );
});

test("a control plane follows a newer one by one step, as far as this kubun can", () => {
  expect(versionToFollow("1.35", peers("v1.35.12", "v1.37.3"))).toBe("1.36");
  expect(versionToFollow("1.36", peers("v1.35.12", "v1.36.8"))).toBeUndefined();
  expect(versionToFollow(kubernetesVersions.at(-1)!, peers("v1.99.0"))).toBeUndefined();
});

test("a node runs as the supported version that is nearest to its cluster's", () =>
  expect(["v1.20.1", "v1.36.2+kubun", "1.99"].map(nearestVersion)).toEqual([
    kubernetesVersions[0]!,
    "1.36",
    kubernetesVersions.at(-1)!,
  ]));

test("the data of a version that this kubun lacks is refused", () => {
  checkSupported({}, "/data");
  expect(() => checkSupported({ kubernetesVersion: "1.99" as KubernetesVersion }, "/data")).toThrow(
    /^\/data has Kubernetes 1.99.*a newer kubun$/,
  );
});

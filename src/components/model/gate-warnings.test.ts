import { expect, test } from "bun:test";
import { UsageError } from "../../api/options/usage-error.ts";
import { BASELINE_VERSION } from "../../testing/default-version.ts";
import { gateWarnings } from "./gate-warnings.ts";

test("an invalid feature gate fails the command with upstream's message", async () => {
  await expect(
    gateWarnings(["proxy"], { kubernetesVersion: BASELINE_VERSION, featureGates: { Nope: true } }),
  ).rejects.toThrow(new UsageError("--feature-gates: unrecognized feature gate: Nope"));
});

test("a gate that the component never reads causes a warning, unless it is set to its default", async () => {
  const ignored = (gate: string) =>
    `Ignoring feature gate ${gate}: it has no effect on this component`;
  const given = {
    ContainerStopSignals: true,
    ImageVolume: false,
    HPAScaleToZero: false,
    ContainerCheckpoint: false,
  };
  expect(
    await gateWarnings(["apiserver"], { kubernetesVersion: BASELINE_VERSION, featureGates: given }),
  ).toEqual([ignored("ContainerCheckpoint")]);
  // The gate's fields are stored, but no component acts on them.
  expect(
    await gateWarnings(["apiserver"], {
      kubernetesVersion: "1.37",
      featureGates: { GenericWorkload: true, TopologyAwareWorkloadScheduling: true },
    }),
  ).toEqual([ignored("TopologyAwareWorkloadScheduling")]);
  expect(
    await gateWarnings(["kubelet"], { kubernetesVersion: BASELINE_VERSION, featureGates: given }),
  ).toEqual([ignored("ImageVolume"), ignored("ContainerCheckpoint")]);
});

test("a gate whose restriction is not enforced is refused by the components that would enforce it", async () => {
  const features = {
    kubernetesVersion: "1.37",
    featureGates: { VolumeBindMountOptions: true },
  } as const;
  await expect(gateWarnings(["kubelet"], features)).rejects.toThrow(
    "VolumeBindMountOptions=true is not supported: a volume mount's options, such as noexec, are not applied",
  );
  expect(await gateWarnings(["scheduler"], features)).toHaveLength(1);
});

test("the scheduler refuses a gate that would place pods in a way that it lacks", async () => {
  const check = (kubernetesVersion: "1.35" | "1.37", more: object = {}) =>
    gateWarnings(["scheduler"], {
      kubernetesVersion,
      featureGates: { GenericWorkload: true, ...more },
    });
  expect(await check("1.37")).toEqual([]);
  await expect(check("1.35")).rejects.toThrow("PodGroups need Kubernetes 1.37");
  await expect(check("1.37", { TopologyAwareWorkloadScheduling: true })).rejects.toThrow(
    "TopologyAwareWorkloadScheduling=true is not supported",
  );
});

test("AllAlpha is refused until each restriction that is not enforced is turned off", async () => {
  const check = (off: readonly string[]) =>
    gateWarnings(["kubelet"], {
      kubernetesVersion: "1.37",
      featureGates: {
        AllAlpha: true,
        AllBeta: true,
        ...Object.fromEntries(off.map((name) => [name, false])),
      },
    });
  const refusal = String(await check([]).catch(String));
  const named = Array.from(refusal.matchAll(/add (\w+)=false/g), ([, name]) => name!);
  expect(named).toContain("VolumeBindMountOptions");
  expect(await check(named)).toEqual([]);
});

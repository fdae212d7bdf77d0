import { expect, test } from "bun:test";
import { volumeAnnotations } from "../api/rules/volumes.ts";
import { LOCAL_PATH_ROOT, localPathVolumes } from "../provisioner/volume-types.ts";
import { retainedVolume } from "./separate.ts";

test.each([
  [LOCAL_PATH_ROOT, undefined],
  ["/shared", "Retain"],
] as const)("a copy changes the policy of a local-path volume in %s to %s", (dir, policy) => {
  const { provisioner } = localPathVolumes;
  const metadata = { annotations: { [volumeAnnotations.provisionedBy]: provisioner } };
  const volume = { metadata, spec: { hostPath: { path: `${dir}/pvc-1` } } };
  expect(retainedVolume(volume, [provisioner])?.spec.persistentVolumeReclaimPolicy).toBe(policy);
});

import { expect, test } from "bun:test";
import type * as core from "../gen/core/v1.ts";
import {
  apiReferenceOf,
  configMapsOf,
  pvcNamesOf,
  resourceClaimsOf,
  secretsOf,
  volumeSecretsOf,
} from "./pod-references.ts";

const podOf = (spec: Partial<core.PodSpec>): core.Pod => ({
  metadata: { name: "web" },
  spec: { containers: [], ...spec },
});
const withVolumes = (...sources: object[]): core.Pod =>
  podOf({ volumes: sources.map((source) => ({ name: "v", ...source })) });
const projecting = (...sources: object[]): object => ({ projected: { sources } });

test("a pod refers to the Secrets and ConfigMaps of all its containers and volumes", () => {
  const container = (name: string): core.Container => ({
    name,
    envFrom: [{ secretRef: { name: `${name}-all` } }, { configMapRef: { name: `${name}-map` } }],
    env: [
      { name: "A", valueFrom: { secretKeyRef: { name: `${name}-key`, key: "k" } } },
      { name: "B", valueFrom: { configMapKeyRef: { name: `${name}-entry`, key: "k" } } },
    ],
  });
  const pod = podOf({
    ...withVolumes(
      { secret: { secretName: "volume" } },
      { configMap: { name: "settings" } },
      { rbd: { secretRef: { name: "rbd" } } },
      { csi: { nodePublishSecretRef: { name: "csi" } } },
      projecting({ secret: { name: "projected" } }, { configMap: { name: "ca" } }),
    ).spec,
    imagePullSecrets: [{ name: "pull" }, { name: "" }],
    initContainers: [container("init")],
    containers: [container("app")],
  });
  expect([...secretsOf(pod)].sort().join(" ")).toBe(
    "app-all app-key csi init-all init-key projected pull rbd volume",
  );
  expect([...configMapsOf(pod)].sort().join(" ")).toBe(
    "app-entry app-map ca init-entry init-map settings",
  );
});

test("a pod refers to the PVCs that it names, and to those of its ephemeral volumes", () => {
  const pod = withVolumes(
    { persistentVolumeClaim: { claimName: "data" } },
    { name: "scratch", ephemeral: {} },
    { emptyDir: {} },
  );
  expect(pvcNamesOf(pod)).toEqual(new Set(["data", "web-scratch"]));
});

test("a pod refers to a template's ResourceClaim once that is created", () => {
  const pod = podOf({
    resourceClaims: [
      { name: "a", resourceClaimName: "shared" },
      { name: "b", resourceClaimTemplateName: "gpu" },
    ],
  });
  expect(resourceClaimsOf(pod)).toEqual(new Set(["shared"]));
  pod.status = {
    resourceClaimStatuses: [{ name: "b", resourceClaimName: "web-b" }],
    extendedResourceClaimStatus: { resourceClaimName: "extended", requestMappings: [] },
  };
  expect(resourceClaimsOf(pod)).toEqual(new Set(["shared", "web-b", "extended"]));
});

const claimRef = { namespace: "team" };
const own = { namespace: "storage", name: "key" };
const ofClaim = { namespace: "team", name: "key" };

test.each<[object, (typeof own)[]]>([
  [{ claimRef, csi: { nodeStageSecretRef: own } }, [own]],
  [{ claimRef, csi: { controllerPublishSecretRef: own } }, []],
  [{ claimRef, csi: { nodeStageSecretRef: { name: "key" } } }, []],
  [{ claimRef, rbd: { secretRef: own } }, [own]],
  [{ claimRef, rbd: { secretRef: { name: "key" } } }, [ofClaim]],
  [{ claimRef, azureFile: { secretName: "key" } }, [ofClaim]],
  [{ rbd: { secretRef: { name: "key" } } }, []],
])("to mount the PersistentVolume %j, a kubelet needs the Secrets %j", (spec, secrets) => {
  expect(volumeSecretsOf({ spec })).toEqual(secrets);
});

test.each<[string | undefined, core.Pod]>([
  [undefined, withVolumes({ hostPath: { path: "/" } }, projecting({ downwardAPI: {} }))],
  ["serviceaccounts", podOf({ serviceAccountName: "robot" })],
  ["secrets", podOf({ imagePullSecrets: [{ name: "pull" }] })],
  ["configmaps", withVolumes({ configMap: { name: "settings" } })],
  ["resourceclaims", podOf({ resourceClaims: [{ name: "gpu" }] })],
  ["persistentvolumeclaims", withVolumes({ emptyDir: {} }, { persistentVolumeClaim: {} })],
  ["clustertrustbundles", withVolumes(projecting({ downwardAPI: {} }, { clusterTrustBundle: {} }))],
])("a pod's first reference to the API is described as %p", (description, pod) => {
  expect(apiReferenceOf(pod)).toBe(description as string);
});

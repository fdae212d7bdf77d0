// What the Node authorizer lets a kubelet do with objects that its pods use, and with others.
import { until } from "../../../src/testing/until.ts";
import type { Scenario, Side } from "./side.ts";

const NAMESPACE = "/api/v1/namespaces/graph";
const ref = (name: string): object => ({ name, namespace: "graph" });

const volumes = {
  secret: { secret: { secretName: "volume" } },
  map: { configMap: { name: "volume" } },
  projected: {
    projected: {
      sources: [{ secret: { name: "projected" } }, { configMap: { name: "projected" } }],
    },
  },
  csi: { csi: { driver: "a", nodePublishSecretRef: { name: "inline" } } },
  iscsi: {
    iscsi: { targetPortal: "a", iqn: "iqn.2001-04.a:b", lun: 0, secretRef: { name: "iscsi" } },
  },
  claim: { persistentVolumeClaim: { claimName: "own" } },
  scratch: {
    ephemeral: {
      volumeClaimTemplate: {
        spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1" } } },
      },
    },
  },
};

async function createObjects(side: Side): Promise<void> {
  await side.create("/api/v1/namespaces", { metadata: { name: "graph" } });
  const container = (name: string): object => ({
    name,
    image: "a",
    envFrom: [{ secretRef: { name } }, { configMapRef: { name } }],
  });
  await side.create(`${NAMESPACE}/pods`, {
    metadata: { name: "mirror", annotations: { "kubernetes.io/config.mirror": "a" } },
    spec: { nodeName: "own", containers: [container("mirror")] },
  });
  await side.create(`${NAMESPACE}/pods`, {
    metadata: { name: "other" },
    spec: { nodeName: "other", serviceAccountName: "other", containers: [container("other")] },
  });
  await side.create(`${NAMESPACE}/pods`, {
    metadata: { name: "own" },
    spec: {
      nodeName: "own",
      serviceAccountName: "own",
      imagePullSecrets: [{ name: "pull" }],
      initContainers: [container("init")],
      containers: [container("own")],
      resourceClaims: [{ name: "a", resourceClaimName: "own" }],
      volumes: Object.entries(volumes).map(([name, source]) => ({ name, ...source })),
    },
  });
  for (const name of ["other", "own"]) {
    const secrets = ["nodeStage", "nodeExpand", "controllerPublish"].map((use) => [
      `${use}SecretRef`,
      ref(`${name}-${use.toLowerCase()}`),
    ]);
    await side.create("/api/v1/persistentvolumes", {
      metadata: { name },
      spec: {
        accessModes: ["ReadWriteOnce"],
        capacity: { storage: "1" },
        claimRef: ref(name),
        csi: { driver: "a", volumeHandle: name, ...Object.fromEntries(secrets) },
      },
    });
    await side.create("/apis/storage.k8s.io/v1/volumeattachments", {
      metadata: { name },
      spec: { attacher: "a", nodeName: name, source: { persistentVolumeName: name } },
    });
  }
}

const resources = [
  "secrets configmaps persistentvolumeclaims persistentvolumeclaims/status persistentvolumes",
  "serviceaccounts serviceaccounts/token pods pods/status pods/eviction pods/log nodes nodes/status",
  "nodes/proxy services endpoints events leases.coordination.k8s.io csinodes.storage.k8s.io",
  "csinodes/status.storage.k8s.io volumeattachments.storage.k8s.io resourceclaims.resource.k8s.io",
  "resourceslices.resource.k8s.io podcertificaterequests.certificates.k8s.io",
].flatMap((line) => line.split(" "));

const usedNames = [
  "mirror volume projected inline iscsi pull init own-scratch own-nodestage own-nodeexpand",
  "own-controllerpublish other-nodestage",
].flatMap((line) => line.split(" "));

export const nodeAuthorizer: Scenario = async (side) => {
  await createObjects(side);
  const review = async (resourceAttributes: object): Promise<{ allowed: boolean }> => {
    const spec = { user: "system:node:own", groups: ["system:nodes"], resourceAttributes };
    return (await side.create("/apis/authorization.k8s.io/v1/subjectaccessreviews", { spec }))
      .status;
  };
  const last = [
    { resource: "persistentvolumes" },
    { resource: "volumeattachments", group: "storage.k8s.io" },
  ];
  for (const kind of last)
    await until(
      "the graph",
      async () => (await review({ verb: "get", name: "own", ...kind })).allowed,
    );

  const objects = [
    {},
    { name: "own" },
    { name: "own", namespace: "kube-node-lease" },
    ...["own", "other"].map(ref),
    { fieldSelector: { rawSelector: "spec.nodeName=own" } },
  ];
  const observe = async (all: readonly object[]): Promise<void> => {
    const statuses = await Promise.all(all.map(review));
    for (const [i, status] of statuses.entries())
      side.observe(`a node's ${JSON.stringify(all[i])}`, { node: status });
  };
  for (const text of resources) {
    const [, resource, subresource, group] = /^(\w+)(?:\/(\w+))?(?:\.(.*))?$/.exec(text)!;
    const verbs = ["get", "watch", "create", "patch", "delete", "deletecollection"];
    await observe(
      verbs.flatMap((verb) =>
        objects.map((one) => ({ verb, group, resource, subresource, ...one })),
      ),
    );
  }
  for (const resource of ["secrets", "configmaps", "persistentvolumeclaims", "pods"])
    await observe(usedNames.map((name) => ({ verb: "get", resource, ...ref(name) })));
};

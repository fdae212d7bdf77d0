// NodeRestriction's rules for owners, devices and projected volumes.

import type { RawRequest } from "../../../src/apiserver/testing/raw-requests.ts";
import { NODES, pod } from "./objects.ts";
import { dryRun, patch, post, remove, type Scenario } from "./trial.ts";

const SLICES = "/apis/resource.k8s.io/v1/resourceslices";

export const nodeIdentity: Scenario = async (t) => {
  const user = ["system:node:n1", "system:nodes", "system:masters"] as const;
  const step = (label: string, request: RawRequest): Promise<unknown> =>
    t.step(label, request, { user, pick: () => null });
  const { metadata } = await t.prepare(post(NODES, { metadata: { name: "n1" } }));
  const owner = { apiVersion: "v1", kind: "Node", name: "n1", uid: metadata.uid, controller: true };
  const ownerReferences = [owner];
  for (const path of ["n1", "n1/status"]) {
    await step(`owners of ${path}`, patch(`${NODES}/${path}`, { metadata: { ownerReferences } }));
    const labels = { "node-restriction.kubernetes.io/a": "" };
    await step(`an empty label of ${path}`, patch(`${NODES}/${path}`, { metadata: { labels } }));
  }

  const pods = t.path("pods");
  const mirror = { annotations: { "kubernetes.io/config.mirror": "a" }, ownerReferences };
  await t.waitFor(dryRun(pods, pod("a", { nodeName: "n1" }, mirror)), "201", user);
  const volumes = [
    { projected: { sources: [{ serviceAccountToken: { path: "a" } }] } },
    { projected: { sources: [{ clusterTrustBundle: { name: "a", path: "a" } }] } },
    { projected: { sources: [{ podCertificate: { signerName: "a.b/c", keyType: "ED25519" } }] } },
    { azureFile: { secretName: "a", shareName: "a" } },
    { iscsi: { targetPortal: "a", iqn: "iqn.2001-04.com.example:a", lun: 0 } },
    { image: { reference: "a" } },
  ];
  for (const volume of volumes) {
    const spec = { nodeName: "n1", volumes: [{ name: "v", ...volume }] };
    await step(`mirror ${JSON.stringify(volume)}`, dryRun(pods, pod("a", spec, mirror)));
  }
  const resourceClaims = [{ name: "a", resourceClaimTemplateName: "a" }];
  await t.prepare(post(pods, pod("own", { nodeName: "n1", resourceClaims })));
  const resourceClaimStatuses = [{ name: "a", resourceClaimName: "b" }];
  await step("claim statuses", patch(`${pods}/own/status`, { status: { resourceClaimStatuses } }));

  for (const nodeName of ["n1", "n2"]) {
    const pool = { name: "a", resourceSliceCount: 1 };
    const slice = { metadata: { name: nodeName }, spec: { nodeName, driver: "a.b", pool } };
    await step(`create a slice of ${nodeName}`, dryRun(SLICES, slice));
    await t.prepare(post(SLICES, slice));
    await step(`update a slice of ${nodeName}`, patch(`${SLICES}/${nodeName}`, {}));
    await step(`delete a slice of ${nodeName}`, remove(`${SLICES}/${nodeName}`));
  }
};

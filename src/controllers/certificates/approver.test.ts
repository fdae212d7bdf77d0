import { expect, onTestFinished, test } from "bun:test";
import { certificateSigningRequests, resource } from "../../client/resources.ts";
import { generateCsr } from "../../platform/crypto/certificate-request.ts";
import { Cluster } from "../testing.ts";

test("a kubelet's request is approved if the permission comes later", async () => {
  const cluster = new Cluster(["certificatesigningrequest-approving-controller"]);
  const { api, clock } = cluster;
  let allowed = false;
  const create = api.create.bind(api);
  api.create = async <T>(...[target, object]: Parameters<typeof create>) =>
    target.resource === "subjectaccessreviews"
      ? ({ status: { allowed } } as T)
      : create<T>(target, object);
  const { request } = generateCsr({ commonName: "system:node:a", organizations: ["system:nodes"] });
  await resource(api, certificateSigningRequests).create({
    metadata: { name: "a" },
    spec: {
      request: btoa(request),
      signerName: "kubernetes.io/kube-apiserver-client-kubelet",
      usages: ["digital signature", "client auth"],
    },
  });
  await cluster.start();
  onTestFinished(() => cluster.stop());
  await api.idle();
  expect(api.writes).toHaveLength(1);
  allowed = true;
  clock.advance(1000);
  await api.idle();
  expect(api.writes.at(-1)!.target.subresource).toBe("approval");
});

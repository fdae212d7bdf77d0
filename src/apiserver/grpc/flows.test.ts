import { expect, test } from "bun:test";
import type { KubeObject } from "../../api/object.ts";
import { Code, connectServices } from "../../client/services.ts";
import { ListFlowsRequestSchema } from "../../rpc/gen/kubun/cluster/v1/flows_pb.ts";
import { fromBinary } from "../../rpc/model/protobuf.ts";
import { startApiServer } from "../../testing/api-server.ts";
import { startKubelet } from "./testing/kubelet.ts";

test("a permission in a namespace covers its flows only since it was created", async () => {
  await using s = await startApiServer();
  await using kubelet = await startKubelet(s);
  const shop = (await s.call("POST", "/api/v1/namespaces", { metadata: { name: "shop" } }))
    .body as KubeObject;
  await s.call("POST", "/apis/rbac.authorization.k8s.io/v1/namespaces/shop/rolebindings", {
    metadata: { name: "ann" },
    roleRef: { kind: "ClusterRole", name: "cluster-admin" },
    subjects: [{ kind: "User", name: "ann" }],
  });
  using admin = await connectServices({ kubeconfig: s.kubeconfig });
  using ann = await connectServices({ kubeconfig: await s.kubeconfigFor("ann") });
  await expect(ann.flows.listFlows({})).rejects.toMatchObject({ code: Code.PermissionDenied });
  for (const { flows } of [admin, ann]) await flows.listFlows({ namespace: "shop" });
  const requests = kubelet.urls.flatMap((url) => /^\/flows\?request=(.*)/.exec(url)?.[1] ?? []);
  const since = requests.map((text) =>
    Number(fromBinary(ListFlowsRequestSchema, Buffer.from(text, "base64url")).since),
  );
  expect(since).toEqual([0, Date.parse(shop.metadata.creationTimestamp!)]);
});

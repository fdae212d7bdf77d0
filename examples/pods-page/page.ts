// A live list of pods, over gRPC-Web.
import { createClient } from "@connectrpc/connect";
import { createGrpcWebTransport } from "@connectrpc/connect-web";
import { Objects, WatchEvent_Type as Type } from "kubun/cluster/v1";

interface Pod {
  metadata: { name: string };
  status?: { phase?: string };
}

const objects = createClient(Objects, createGrpcWebTransport({ baseUrl: location.origin }));
const list = document.querySelector("#pods")!;

for (;;) {
  // Each watch begins with the existing pods.
  list.replaceChildren();
  for await (const { type, object } of objects.watch({
    apiVersion: "v1",
    kind: "Pod",
    namespace: "default",
  })) {
    if (type === Type.BOOKMARK || object?.content.case !== "json") continue;
    const { metadata, status } = JSON.parse(object.content.value) as Pod;
    const row = list.querySelector(`#${CSS.escape(metadata.name)}`) ?? document.createElement("li");
    row.id = metadata.name;
    row.textContent = `${metadata.name}: ${status?.phase}`;
    if (type === Type.DELETED) row.remove();
    else list.append(row);
  }
}

// gRPC-Web calls that a test runs in a browser.
import { createClient } from "@connectrpc/connect";
import { createGrpcWebTransport } from "@connectrpc/connect-web";
import {
  Objects,
  Pods,
  WatchEvent_Type as Type,
} from "../../../rpc/gen/kubun/cluster/v1/cluster_pb.ts";

const kind = { apiVersion: "v1", kind: "ConfigMap", namespace: "default" };

/** Applies, lists and watches an object, and runs a command in the pod "p". Returns the results. */
export async function callAll(baseUrl: string) {
  const transport = createGrpcWebTransport({ baseUrl });
  const [objects, pods] = [createClient(Objects, transport), createClient(Pods, transport)];
  const value = JSON.stringify({
    apiVersion: "v1",
    kind: "ConfigMap",
    metadata: { name: "page", namespace: "default" },
    data: { a: "1" },
  });
  await objects.apply({ object: { content: { case: "json", value } }, fieldManager: "page" });
  const { items, resourceVersion } = await objects.list(kind);
  const deleted = objects.delete({ ...kind, name: "page" });
  let event: string | undefined;
  for await (const { type } of objects.watch({ ...kind, resourceVersion })) {
    event = Type[type];
    break;
  }
  await deleted;
  const output = { stdout: "", stderr: "", exitCode: -1 };
  const command = { namespace: "default", pod: "p", command: ["echo", "a"] };
  for await (const { response } of pods.run({ command, stdin: new TextEncoder().encode("x") })) {
    if (response.case === "exitCode") output.exitCode = response.value;
    else if (response.case) output[response.case] += new TextDecoder().decode(response.value);
  }
  return { listed: items.length, event, ...output };
}

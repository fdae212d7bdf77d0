import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { decodeMessage } from "../api/codec/protobuf-decode.ts";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { messageSchema } from "../api/schema.ts";
import { logger } from "../platform/log.ts";
import { makePod } from "../pod/testing.ts";
import { connect, createClient } from "../rpc/client.ts";
import { EventType, Pods } from "../rpc/gen/kubelet/pods_pb.ts";
import { servePods } from "./pods-api.ts";

const decode = (bytes: Uint8Array) =>
  decodeMessage(messageSchema("k8s.io.api.core.v1.Pod"), bytes) as unknown as coreV1.Pod;

test("the Pods service lists, gets and watches the node's pods once all are known", async () => {
  await using cleanUp = new AsyncDisposableStack();
  const dir = cleanUp.adopt(mkdtempSync(join(tmpdir(), "kubun-pods-")), (path) =>
    rmSync(path, { recursive: true }),
  );
  const [a, b] = ["a", "b"].map((name) => makePod({}, { name, uid: name })) as [
    coreV1.Pod,
    coreV1.Pod,
  ];
  let changed = () => {};
  const source = {
    pods: [b, a],
    isSynced: false,
    onChange(fn: () => void) {
      changed = fn;
      return { [Symbol.dispose]() {} };
    },
  };
  cleanUp.adopt(await servePods(dir, source, logger("test")), (listener) => listener?.close());
  const client = createClient(
    Pods,
    cleanUp.adopt(connect({ unix: join(dir, "pods-api/pods-api.sock") }), (channel) =>
      channel.close(),
    ),
  );
  await expect(client.listPods({})).rejects.toThrow("Kubelet is initializing");

  source.isSynced = true;
  expect((await client.listPods({})).pods.map((pod) => decode(pod).metadata.name)).toEqual([
    "a",
    "b",
  ]);
  expect(decode((await client.getPod({ podUID: "b" })).pod).spec.containers[0]?.image).toBe(
    "img:1",
  );
  await expect(client.getPod({ podUID: "c" })).rejects.toThrow("pod with UID c not found");

  const events: string[] = [];
  for await (const { type, pod } of client.watchPods({})) {
    events.push(
      pod.length > 0 ? `${EventType[type]} ${decode(pod).metadata.name}` : EventType[type],
    );
    if (type === EventType.MODIFIED) break;
    if (type !== EventType.INITIAL_SYNC_COMPLETE) continue;
    source.pods = [{ ...b, status: { phase: "Running" } }];
    changed();
  }
  expect(events).toEqual([
    "ADDED a",
    "ADDED b",
    "INITIAL_SYNC_COMPLETE",
    "DELETED a",
    "MODIFIED b",
  ]);
});

import { expect, test } from "bun:test";
import { fromBinary } from "@bufbuild/protobuf";
import {
  Encoding,
  WatchEventSchema,
  WatchManyResponseSchema,
} from "../../rpc/gen/kubun/cluster/v1/cluster_pb.ts";
import type { PreparedMessage } from "../../rpc/model/raw.ts";
import { codecFor } from "./codecs.ts";
import { NO_WATCH_ID, WatchMessages } from "./watch-messages.ts";

const object = { kind: "Pod", apiVersion: "v1", metadata: { name: "a" } };
const frameOf = (type: string, content: object = object): Buffer =>
  Buffer.from(`${JSON.stringify({ type, object: content })}\n`);

function messagesOf(
  watchId: number,
  chunks: Uint8Array[],
  sent: PreparedMessage[] = [],
): PreparedMessage[] {
  const messages = new WatchMessages(codecFor(Encoding.JSON), watchId, (m) => sent.push(m));
  for (const chunk of chunks) messages.write(chunk);
  return sent;
}

test("watches with the same ID share a frame's message, and each ID gets its own", () => {
  const frame = frameOf("ADDED");
  const [message] = messagesOf(NO_WATCH_ID, [frame]);
  expect(messagesOf(NO_WATCH_ID, [frame])[0]).toBe(message!);
  const event = fromBinary(WatchEventSchema, message!.bytes);
  expect(event.object?.content.value).toBe(JSON.stringify(object));
  for (let watchId = 1; watchId < 7; watchId++) {
    const [first] = messagesOf(watchId, [frame]);
    const [second] = messagesOf(watchId, [frame]);
    expect(first === second).toBe(watchId < 4);
    const response = fromBinary(WatchManyResponseSchema, second!.bytes);
    expect(response).toMatchObject({ watchId, events: [event] });
  }
});

test("no watch misses an event that spans chunks", () => {
  const body = Buffer.concat([frameOf("ADDED"), frameOf("DELETED")]);
  const chunks = [body.subarray(0, -10), body.subarray(-10)];
  const first = messagesOf(NO_WATCH_ID, chunks).map(({ bytes }) => bytes);
  expect(first).toHaveLength(2);
  expect(messagesOf(NO_WATCH_ID, chunks).map(({ bytes }) => bytes)).toEqual(first);
});

test("every watch gets the events before an ERROR event, and then fails", () => {
  const status = { kind: "Status", code: 410, reason: "Expired", message: "too old" };
  const chunk = Buffer.concat([frameOf("ADDED"), frameOf("ERROR", status)]);
  for (let watch = 0; watch < 2; watch++) {
    const sent: PreparedMessage[] = [];
    expect(() => messagesOf(1, [chunk], sent)).toThrow("too old");
    expect(sent).toHaveLength(1);
  }
});

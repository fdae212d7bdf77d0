import { expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import * as fc from "fast-check";
import type { Socket } from "../../platform/runtime/model/sockets.ts";
import { rounds } from "../../testing/seed.ts";
import { NodeChannel } from "../remotecommand/node.ts";
import { Tunnel } from "./tunnel.ts";

/** A tunnel whose socket accepts at most `limit` bytes in a write. */
function recordingTunnel(limit: number): { tunnel: Tunnel; writes: Buffer[] } {
  const writes: Buffer[] = [];
  const socket = {
    write(bytes: Uint8Array): number {
      writes.push(Buffer.from(bytes.subarray(0, limit)));
      return writes.at(-1)!.length;
    },
    close() {},
  };
  return { tunnel: new Tunnel(socket as unknown as Socket<unknown>, new Uint8Array(0)), writes };
}

test("tunnels keep their own bytes in order when their sockets accept only part of a write", async () => {
  const sizes = fc.array(fc.oneof(fc.nat(10), fc.nat(300_000)), { maxLength: 6 });
  const sender = fc.record({ sizes, limit: fc.integer({ min: 10_000, max: 400_000 }) });
  await fc.assert(
    fc.property(fc.array(sender, { minLength: 2, maxLength: 2 }), (senders) => {
      const all = senders.map(({ sizes, limit }) => ({
        ...recordingTunnel(limit),
        chunks: sizes.map((size) => randomBytes(size)),
      }));
      for (const { tunnel, chunks } of all) {
        tunnel.cork();
        for (const chunk of chunks) tunnel.write(chunk);
        tunnel.uncork();
      }
      while (all.some(({ tunnel }) => tunnel.connection.backlog > 0))
        for (const { tunnel } of all) tunnel.onSocketDrain();
      for (const { writes, chunks } of all)
        expect(Buffer.concat(writes).equals(Buffer.concat(chunks))).toBe(true);
    }),
    { numRuns: rounds(30) },
  );
});

test("consecutive writes to a channel are one write to the socket", async () => {
  const { tunnel, writes } = recordingTunnel(Number.POSITIVE_INFINITY);
  const channel = new NodeChannel(tunnel);
  channel.write(Buffer.from("header "));
  channel.write(Buffer.from("payload"));
  await Promise.resolve();
  expect(writes.map(String)).toEqual(["header payload"]);
});

test("a write to a channel is sent before the channel is destroyed", () => {
  const { tunnel, writes } = recordingTunnel(Number.POSITIVE_INFINITY);
  const channel = new NodeChannel(tunnel);
  channel.write(Buffer.from("last words"));
  channel.destroy();
  expect(writes.map(String)).toEqual(["last words"]);
});

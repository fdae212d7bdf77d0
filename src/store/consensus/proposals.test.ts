import { expect, test } from "bun:test";
import { Refused } from "../mvcc/errors.ts";
import { command } from "../testing/cores.ts";
import { type Proposal, Proposals } from "./proposals.ts";

const MIB = 2 ** 20;
const callbacks = { resolve() {}, reject() {} };
const timeout = new Refused("timeout");
const CONTEXT = 7;

/** Adds proposals of 4 MiB, which are a batch each, and returns how many fit. */
function fill(proposals: Proposals): number {
  const memory = new Uint8Array(5 * MIB);
  let count = 0;
  for (; !proposals.isFull; count++)
    proposals.add(command, memory.subarray(64 * count, 64 * count + 4 * MIB), 0, callbacks);
  return count;
}

function send(proposals: Proposals): Proposal {
  const batch = proposals.dequeueBatch(undefined);
  proposals.markInflight(batch, CONTEXT);
  return batch[0]!;
}

test.each<[string, number, (proposals: Proposals) => unknown]>([
  ["one is sent", 0, send],
  ["Raft refuses one", 0, (p) => p.requeue(p.dequeueBatch(undefined))],
  ["the leader rejects one", 0, (p) => [send(p), p.requeueRejected(new Set([CONTEXT]))]],
  ["one cannot be sent", 0, (p) => p.requeue([p.removeInflight(send(p).data)!])],
  ["one is applied", 1, (p) => p.removeInflight(send(p).data)],
  ["all time out", 64, (p) => [send(p), p.expire(0, () => timeout)]],
  ["all are rejected", 64, (p) => [send(p), p.rejectAll(timeout)]],
])("256 MiB of proposals may be pending; after %s, %d more fit", (_, room, change) => {
  const proposals = new Proposals();
  expect(fill(proposals)).toBe(64);
  change(proposals);
  expect(fill(proposals)).toBe(room);
});

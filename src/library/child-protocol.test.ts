import { expect, test } from "bun:test";
import { Readable } from "node:stream";
import type { ApiTransport, Target } from "../client/transport.ts";
import { encode, type Request, readMessages } from "./child-protocol.ts";
import { withSerializableIntegers } from "./serializable.ts";

test("an object that was read from a cluster reaches the child process with its exact integers", async () => {
  const stored = { spec: { id: 9007199254740993n, ids: [-9007199254740993n, 1], text: "\u00001" } };
  const direct = { get: async () => stored } as unknown as ApiTransport;
  const read = await withSerializableIntegers(direct).get({ name: "a" } as Target & {
    name: string;
  });
  const sent = encode({ id: 1, call: { args: [read] } } as unknown as Request);
  const received = await new Promise((resolve) =>
    readMessages(Readable.from([sent], { objectMode: false }), resolve),
  );
  expect(received).toEqual({ id: 1, call: { args: [stored] } });
});

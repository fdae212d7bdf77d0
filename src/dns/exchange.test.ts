import { expect, test } from "bun:test";
import { copyBytes } from "../platform/bytes.ts";
import { exchange } from "./exchange.ts";
import { encodeQuestion, Rcode, RecordType } from "./wire.ts";

test.each<[what: string, change: (response: Uint8Array) => Uint8Array]>([
  ["another ID", (response) => response.with(1, response[1]! ^ 1)],
  ["another question", (response) => response.with(13, "x".charCodeAt(0))],
  ["no question", (response) => copyBytes(response, 0, 12)],
  ["half a header", (response) => copyBytes(response, 0, 6)],
])("a response with %s is ignored", async (_, change) => {
  const upstream = await Bun.udpSocket({
    hostname: "127.0.0.1",
    socket: {
      data(socket, query, port, address) {
        const response = Uint8Array.from(query).with(2, 0x81);
        socket.send(change(response.with(3, Rcode.NXDOMAIN)), port, address);
        socket.send(response.with(3, Rcode.NOERROR), port, address);
      },
    },
  });
  using _closed = { [Symbol.dispose]: () => upstream.close() };
  const question = {
    section: encodeQuestion("a.test", RecordType.A),
    dnssecOk: false,
    checkingDisabled: false,
  };
  const response = await exchange({ host: "127.0.0.1", port: upstream.port }, question, 100_000);
  expect(response[3]).toBe(Rcode.NOERROR);
});

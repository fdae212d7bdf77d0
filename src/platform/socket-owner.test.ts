// @integration
import { expect, test } from "bun:test";
import { lacks } from "../testing/needs.ts";
import { type Connection, ownersByLsof, socketOwner } from "./socket-owner.ts";

test.skipIf(lacks("lsof"))("/proc and lsof name this user for a real connection", async () => {
  const socket = { data() {} };
  using server = Bun.listen({ hostname: "127.0.0.1", port: 0, socket });
  using client = await Bun.connect({ hostname: "127.0.0.1", port: server.port, socket });
  const connection: Connection = {
    clientIp: "127.0.0.1",
    clientPort: client.localPort,
    serverPort: server.port,
  };
  expect(socketOwner(connection)).toBe(process.getuid!());
  expect(ownersByLsof(connection)).toEqual([process.getuid!()]);
  expect(socketOwner({ ...connection, serverPort: 1 })).toBeUndefined();
  expect(ownersByLsof({ ...connection, serverPort: 1 })).toEqual([]);
});

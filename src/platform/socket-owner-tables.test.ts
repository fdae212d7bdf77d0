// The decisions, on given tables of sockets. socket-owner.test.ts reads real ones.
// @needs linux
import { expect, spyOn, test } from "bun:test";
import type { Socket } from "node:net";
import * as files from "./files.ts";
import * as processes from "./process.ts";
import * as programs from "./runtime/which.ts";
import { isClientOneOf, ownersByLsof, ownersInTable } from "./socket-owner.ts";

const connection = { clientIp: "127.0.0.1", clientPort: 40000, serverPort: 2379 };
const row = (ip: string, state: string, uid: number): string =>
  `   0: ${ip}:9C40 ${ip}:094B ${state} 00000000:00000000 00:00000000 00000000  ${uid}        0 1\n`;

test("only an established socket with the client's address counts, in either IP family", () => {
  const table =
    row("0100007F", "05", 0) +
    row("0200007F", "01", 7) +
    row("0000000000000000FFFF00000100007F", "01", 1000);
  expect(ownersInTable(table, connection)).toEqual([1000]);
});

test.each([
  [[1000], true],
  [[1001], false],
  [[], false],
  [[1000, 1001], false],
])("a client whose socket belongs to %j is let in: %p", (owners, isAllowed) => {
  const table = owners.map((uid) => row("0100007F", "01", uid)).join("");
  using _ = spyOn(files, "readText").mockReturnValue(table);
  const socket = { remoteAddress: "127.0.0.1", remotePort: 40000, localPort: 2379 } as Socket;
  expect(isClientOneOf(socket, [0, 1000])).toBe(isAllowed);
});

test("of lsof's sockets, only the client's end of this connection counts", () => {
  const stdout = [
    "p1\nu1\nn127.0.0.1:2379->127.0.0.1:40000",
    "p2\nu2\nn127.0.0.1:40000->127.0.0.1:80",
    "p3\nu3\nn127.0.0.2:40000->127.0.0.1:2379",
    "p4\nu4\nn127.0.0.1:40000->127.0.0.1:2379",
    "p5\nu5\nn[::1]:40000->[::1]:2379",
  ].join("\n");
  using _ = spyOn(processes, "runSync").mockReturnValue({ stdout } as never);
  using which = spyOn(programs, "which").mockReturnValue("lsof");
  expect(ownersByLsof(connection)).toEqual([4]);
  expect(ownersByLsof({ ...connection, clientIp: "::1" })).toEqual([5]);
  which.mockReturnValue(undefined);
  expect(ownersByLsof(connection)).toEqual([]);
});

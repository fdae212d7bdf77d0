// Which local user is at the other end of a loopback connection.
import { readFile } from "node:fs/promises";
import { endianness } from "node:os";

const loopback = endianness() === "LE" ? "0100007F" : "7F000001";
const ESTABLISHED = "01";

const addressOf = (port: number): string =>
  `${loopback}:${port.toString(16).toUpperCase().padStart(4, "0")}`;

/**
 * The owner of the socket that is connected from one port of 127.0.0.1 to another
 * (proc_net_tcp(5)); undefined where it is not listed.
 */
export async function socketOwner(from: number, to: number): Promise<number | undefined> {
  const table = await readFile("/proc/net/tcp", "latin1").catch(() => "");
  for (const line of table.split("\n")) {
    const [, local, remote, state, , , , uid] = line.trim().split(/\s+/);
    // A socket that is closing is listed as root's, whoever opened it.
    if (local === addressOf(from) && remote === addressOf(to) && state === ESTABLISHED)
      return Number(uid);
  }
  return undefined;
}

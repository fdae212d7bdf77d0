// Lists the TCP connections of a network namespace, from /proc/net/tcp and tcp6 (proc_net(5)).
import { closeSync, existsSync, openSync, readFile } from "node:fs";
import { promisify } from "node:util";
import { inNamespace } from "./netns.ts";

export interface TcpEnd {
  /** 4 or 16 bytes. */
  ip: Uint8Array;
  port: number;
}

export interface TcpConnection {
  local: TcpEnd;
  remote: TcpEnd;
}

/** TIME_WAIT, CLOSE and LISTEN, in which a socket has nothing to send or receive. */
const idleStates = ["06", "07", "0A"];
const ROW = /^ *\d+: (\w+):(\w+) (\w+):(\w+) (\w\w) /gm;

/** The kernel prints an address as words of 32 bits in the machine's byte order. */
function endOf(ip: string, port: string): TcpEnd {
  const words = Uint32Array.from(ip.match(/.{8}/g)!, (word) => Number.parseInt(word, 16));
  return { ip: new Uint8Array(words.buffer), port: Number.parseInt(port, 16) };
}

async function readTable(netns: string, name: string): Promise<string> {
  if (!existsSync(`/proc/self/net/${name}`)) return "";
  const fd = inNamespace("net", netns, () => openSync(`/proc/thread-self/net/${name}`, "r"));
  try {
    return await promisify(readFile)(fd, "utf8");
  } finally {
    closeSync(fd);
  }
}

/** It includes closed sockets whose last bytes are still on their way. */
export async function listTcpConnections(netns: string): Promise<TcpConnection[]> {
  const text = (await readTable(netns, "tcp")) + (await readTable(netns, "tcp6"));
  return [...text.matchAll(ROW)]
    .filter((row) => !idleStates.includes(row[5]!))
    .map((row) => ({ local: endOf(row[1]!, row[2]!), remote: endOf(row[3]!, row[4]!) }));
}

// A peer that sends routes as fast as possible. Run it in a namespace as
// `flooder.ts TARGET FROM MODE [ROUTES]`. It prints "done" at the end.
import { once } from "node:events";
import { createConnection, type Socket } from "node:net";
import { keepalive, type Message, MessageFramer, MessageType } from "../../wire/frame.ts";
import { encodeOpen } from "../../wire/open.ts";
import { encodeAnnouncements, encodeWithdrawals, endOfRib } from "../../wire/writer.ts";

const HOLD = 90;
const MILLION = 1_000_000;
const PREFIXES_PER_BATCH = 1000;

/** Generates /28 networks from 32.0.0.0 on. */
const prefixes = (from: number, count: number) => ({
  count,
  write(n: number, into: Uint8Array, at: number) {
    const base = 0x20000000 + (from + n) * 16;
    into.set([28, base >>> 24, (base >>> 16) & 255, (base >>> 8) & 255, base & 255], at);
    return at + 5;
  },
});

/** The next hop is unreachable, so the routes stay out of the kernel. */
const attributes = {
  origin: 0,
  asPath: [],
  nextHop: Uint8Array.of(203, 0, 113, 9),
  localPref: 100,
};

/** Retries until it has a session, because the other side backs off after a failure. */
async function session(target: string, from: string): Promise<Socket> {
  for (;;) {
    const socket = createConnection({ host: target, port: 179, localAddress: from });
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    socket.once("error", reject).once("close", reject);
    startHandshake(socket, from, resolve);
    try {
      await promise;
      // From here on, an error crashes the process.
      socket.off("error", reject);
      return socket;
    } catch {
      await Bun.sleep(100);
    }
  }
}

/** @param established called once the peer has accepted our OPEN */
function startHandshake(socket: Socket, from: string, established: () => void): void {
  const identifier = from.split(".").reduce((n, part) => n * 256 + Number(part), 0);
  const capabilities = {
    families: new Set([0 as const]),
    fourOctetAs: true,
    routeRefresh: true,
    extendedNextHop: false,
    addPath: new Map(),
  };
  const frames = new MessageFramer();
  socket.on("data", (data: Buffer) =>
    frames.push(data, ({ type }: Message) => {
      if (type === MessageType.open) socket.write(keepalive);
      if (type === MessageType.keepalive) established();
      return true;
    }),
  );
  socket.once("connect", () =>
    socket.write(encodeOpen({ as: 64_512, holdTime: HOLD, identifier, capabilities })),
  );
}

/** Sends messages as fast as the peer reads them. */
async function sendAll(socket: Socket, messages: Iterable<Uint8Array>): Promise<void> {
  for (const message of messages) if (!socket.write(message)) await once(socket, "drain");
}

const options = { fourOctetAs: true, addPathSend: new Set<0 | 1>() };

function* million(): Iterable<Uint8Array> {
  for (let from = 0; from < MILLION; from += PREFIXES_PER_BATCH)
    yield* encodeAnnouncements(0, attributes, prefixes(from, PREFIXES_PER_BATCH), options)!;
}

/** Announces and withdraws the same routes repeatedly, with changing attributes. */
function* churn(): Iterable<Uint8Array> {
  for (let med = 0; med < 3000; med++) {
    yield* encodeAnnouncements(
      0,
      { ...attributes, med },
      prefixes(0, PREFIXES_PER_BATCH),
      options,
    )!;
    if (med % 3 === 0) yield* encodeWithdrawals(0, prefixes(0, PREFIXES_PER_BATCH));
  }
}

/**
 * Encodes a whole table in advance: /24 networks from 20.0.0.0 on, with the sender as the next hop.
 */
function encodeTable(from: string, count: number): Uint8Array[] {
  const nextHop = Uint8Array.from(from.split("."), Number);
  const write = (n: number, into: Uint8Array, at: number) => {
    into.set([24, 20 + (n >> 16), (n >> 8) & 255, n & 255], at);
    return at + 4;
  };
  return [
    ...encodeAnnouncements(0, { ...attributes, nextHop }, { count, write }, options)!,
    endOfRib(0),
  ];
}

const modes: Record<string, (target: string, from: string, count: number) => Promise<unknown>> = {
  recorded: async (target, from, count) => {
    const messages = [Buffer.concat(encodeTable(from, count))];
    await sendAll(await session(target, from), messages);
  },
  million: async (...ends) => sendAll(await session(ends[0], ends[1]), million()),
  churn: async (...ends) => sendAll(await session(ends[0], ends[1]), churn()),
  /** Repeatedly connects, sends half a message and disconnects. */
  flap: async (target, from) => {
    for (let i = 0; i < 2000; i++) {
      const socket = createConnection({ host: target, port: 179, localAddress: from });
      // The connection may be refused after a while.
      await once(socket, "connect").then(
        () => socket.write(keepalive.subarray(0, 1 + (i % 18))),
        () => undefined,
      );
      socket.on("error", () => undefined);
      socket.resetAndDestroy();
    }
  },
};

if (import.meta.main) {
  const [target, from, mode, count] = process.argv.slice(2) as [
    string,
    string,
    string,
    string | undefined,
  ];
  await modes[mode]!(target, from, Number(count));
  console.log("done");
  // The session stays open until the process is killed.
}

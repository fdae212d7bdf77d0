// Tests both UDP implementations on loopback.
//
// @needs linux

import { expect, test } from "bun:test";
import { parseAddress } from "../../api/rules/ip.ts";
import { copyBytes } from "../../platform/bytes.ts";
import { logger } from "../../platform/log.ts";
import { connectUdp } from "../../platform/sockets.ts";
import { until } from "../../testing/until.ts";
import { Metrics } from "../metrics.ts";
import type { Answer } from "../model/answer.ts";
import { drainCounts, newCounts } from "../model/counts.ts";
import { BATCH_SIZE } from "../model/fair-queue.ts";
import { MainThreadUdp, type UdpOptions, type UdpServer } from "./main-thread.ts";
import { UdpThread } from "./thread.ts";

const servers: Record<string, (options: UdpOptions, host?: string) => Promise<UdpServer>> = {
  "on a worker thread": async (options, host = "127.0.0.1") =>
    new UdpThread(parseAddress(host)!, 0, options),
  "on the main thread": (options, host = "127.0.0.1") =>
    MainThreadUdp.open({ host, port: 0 }, options),
};

/**
 * A client that sends queries one by one with new IDs, and returns each response's text after the
 * ID.
 */
async function connectClient(port: number, host = "127.0.0.1") {
  let next = Promise.withResolvers<Buffer>();
  const socket = await connectUdp(
    { host, port },
    { data: (_, data) => next.resolve(Buffer.from(data)), error: () => {} },
  );
  let id = 0;
  const sendQuery = async (question: string): Promise<string> => {
    next = Promise.withResolvers();
    socket.send(Buffer.concat([Buffer.of(0, ++id), Buffer.from(question)]));
    const answer = await next.promise;
    expect(answer.readUInt16BE(0)).toBe(id);
    return answer.toString("latin1", 2);
  };
  return { sendQuery, [Symbol.dispose]: () => socket.close() };
}

for (const [name, open] of Object.entries(servers))
  test(`${name}, a response is cached with its rotations until the zone changes, and is counted`, async () => {
    const generation = new Uint32Array(new SharedArrayBuffer(4)).fill(1);
    const counts = newCounts(2);
    const queries: string[] = [];
    const answer = (data: Uint8Array, from: string): Answer | Promise<Answer> => {
      const bytes = (text: string) => Buffer.concat([copyBytes(data, 0, 2), Buffer.from(text)]);
      const question = Buffer.from(data).toString("latin1", 2);
      queries.push(`${question} from ${from}`);
      if (question.startsWith("elsewhere"))
        return Promise.resolve({ bytes: bytes("there"), rcode: 0, type: 1 });
      const at = generation[0]!;
      return {
        bytes: bytes(`first ${at}`),
        rotations: [bytes(`first ${at}`), bytes(`second ${at}`)],
        rcode: 0,
        type: 1,
        generation: at,
      };
    };
    const udp = await open({
      answer,
      isCacheable: () => true,
      seriesIndexOf: () => 1,
      counts,
      generation,
      log: logger("dns"),
    });
    using client = await connectClient(udp.port);
    try {
      const found: string[] = [];
      // The worker caches a response shortly after it is sent.
      while (!found.includes("second 1")) found.push(await client.sendQuery("a question"));
      const before = queries.length;
      expect([await client.sendQuery("a question"), await client.sendQuery("a question")]).toEqual([
        "first 1",
        "second 1",
      ]);
      expect(queries.length).toBe(before);
      expect(drainCounts(counts, 1).answers).toBe(found.length + 2 - before);
      Atomics.store(generation, 0, 2);
      expect(await client.sendQuery("a question")).toBe("first 2");
      expect(await client.sendQuery("elsewhere ..")).toBe("there");
      expect(await client.sendQuery("elsewhere ..")).toBe("there");
      expect(queries.filter((q) => q === "elsewhere .. from 127.0.0.1")).toHaveLength(2);
    } finally {
      await udp.close();
    }
    // The port is free again.
    const { port } = udp;
    if (port > 0)
      await (
        await MainThreadUdp.open(
          { host: "127.0.0.1", port },
          {
            answer,
            isCacheable: () => true,
            seriesIndexOf: () => 0,
            counts,
            generation,
            log: logger("dns"),
          },
        )
      ).close();
  });

for (const [name, open] of Object.entries(servers))
  test(`${name}, a flood of new names gets a few answers per turn of the event loop`, async () => {
    const FLOOD = 150;
    const perTurn: number[] = [];
    const queries: string[] = [];
    let inTurn = 0;
    const answer = (_: Uint8Array, from: string) => {
      if (inTurn++ === 0)
        setImmediate(() => {
          perTurn.push(inTurn);
          inTurn = 0;
        });
      queries.push(from);
      return undefined;
    };
    const [generation, counts] = [new Uint32Array(new SharedArrayBuffer(4)), newCounts(1)];
    const udp = await open({
      answer,
      isCacheable: () => true,
      seriesIndexOf: () => 0,
      counts,
      generation,
      log: logger("dns"),
    });
    const [flooder, other] = await Promise.all(
      ["127.0.0.1", "127.0.0.2"].map((hostname) => Bun.udpSocket({ hostname })),
    );
    try {
      // Few enough for a socket's default buffer, and all are sent before this thread answers one.
      for (let i = 0; i < FLOOD; i++) flooder!.send(`..name ${i}......`, udp.port, "127.0.0.1");
      other!.send("..another name", udp.port, "127.0.0.1");
      await until("all to be handled", () => queries.length === FLOOD + 1 && inTurn === 0);
      expect(Math.max(...perTurn)).toBeLessThanOrEqual(2 * BATCH_SIZE);
      expect(queries).toContain("127.0.0.2");
    } finally {
      for (const socket of [flooder, other]) socket!.close();
      await udp.close();
    }
  });

for (const [name, open] of Object.entries(servers))
  test.each([
    ["127.0.0.1", "127.0.0.1", "1"],
    ["::ffff:127.0.0.1", "127.0.0.1", "1"],
    ["::1", "::1", "2"],
  ])(
    `${name}, queries to %s from %s count under family %s, cached or not`,
    async (host, source, family) => {
      const metrics = new Metrics();
      let [sent, misses] = [0, 0];
      const answer = (data: Uint8Array, from: string): Answer => {
        const echo = { bytes: Buffer.from(data), rcode: 0, type: 1, generation: 0 };
        metrics.recordResponse("udp", data, echo, from);
        misses++;
        return echo;
      };
      const [generation, seriesIndexOf] = [
        new Uint32Array(new SharedArrayBuffer(4)),
        metrics.seriesIndexOf.bind(metrics, "udp"),
      ];
      const udp = await open(
        {
          answer,
          isCacheable: () => true,
          seriesIndexOf,
          counts: metrics.counts,
          generation,
          log: logger("dns"),
        },
        host,
      );
      try {
        using client = await connectClient(udp.port, source);
        for (; sent === misses; sent++) await client.sendQuery("a question");
        expect(metrics.text().match(/family=".*/g)).toEqual([
          `family="${family}",type="A"} ${sent}`,
        ]);
      } finally {
        await udp.close();
      }
    },
  );

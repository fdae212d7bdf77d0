// Fuzzes the parser: a corrupted message is either parsed or rejected, and a parsed response can be
// relayed.
import { expect, test } from "bun:test";
import * as dns from "dns-packet";
import { rounds, seeded } from "../testing/seed.ts";
import { unpack } from "./unpack.ts";
import { encodeQuestion, encodeReply, parseQuery, scanResponse, WireError } from "./wire.ts";

const tries = rounds(1000);

const NAME = "a.kept.example.test";
const answers: dns.Answer[] = [
  { type: "A", name: NAME, ttl: 5, data: "192.0.2.1" },
  { type: "CNAME", name: NAME, ttl: 5, data: "b.example.test" },
  { type: "SRV", name: NAME, ttl: 5, data: { port: 80, target: "b.example.test" } },
  { type: "MX", name: NAME, ttl: 5, data: { preference: 1, exchange: "mail.example.test" } },
  { type: "TXT", name: NAME, ttl: 5, data: ["some text"] },
  {
    type: "SOA",
    name: NAME,
    ttl: 5,
    data: { mname: "ns.example.test", rname: "root.example.test" },
  },
];
const question = { type: "A", name: NAME } as const;
const response = dns.encode({
  type: "response",
  id: 1,
  questions: [question],
  answers,
  additionals: answers,
});
const query = dns.encode({
  type: "query",
  id: 1,
  questions: [question],
  additionals: [{ type: "OPT", name: ".", udpPayloadSize: 4096 }] as never,
});

function damaged(message: Uint8Array, random: () => number): Uint8Array {
  const at = () => Math.floor(random() * message.length);
  const out = Uint8Array.from(message);
  // Favor compression pointers, which are the riskiest bytes.
  for (let n = 1 + Math.floor(random() * 4); n > 0; n--)
    out[at()] = random() < 0.3 ? 0xc0 : Math.floor(random() * 256);
  return random() < 0.2 ? out.subarray(0, Math.max(12, at())) : out;
}

test("a corrupted query is answered, or rejected as malformed", () => {
  const random = seeded();
  let refused = 0;
  for (let round = 0; round < tries; round++) {
    const bytes = damaged(query, random);
    try {
      const parsedQuery = parseQuery(bytes);
      const reply = encodeReply(parsedQuery, { rcode: 0, authoritative: true, answers: [] }, 512);
      expect(reply.length).toBeLessThanOrEqual(512);
    } catch (error) {
      refused++;
      if (!(error instanceof WireError))
        throw new Error(`round ${round}: ${Buffer.from(bytes).toString("base64")}`, {
          cause: error,
        });
    }
  }
  expect(refused).toBeGreaterThan(tries / 10);
});

test("a corrupted upstream response is rejected, or can be relayed", () => {
  const random = seeded();
  const parsedQuery = parseQuery(
    Buffer.concat([Buffer.from("000101000001000000000000", "hex"), encodeQuestion(NAME, 1)]),
  );
  let refused = 0;
  for (let round = 0; round < tries; round++) {
    const bytes = damaged(response, random);
    try {
      const reply = unpack(bytes);
      const passed = unpack(encodeReply(parsedQuery, reply, 65_535));
      expect(passed.answers.length).toBe(reply.answers.length);
    } catch (error) {
      refused++;
      if (!(error instanceof WireError))
        throw new Error(`round ${round}: ${Buffer.from(bytes).toString("base64")}`, {
          cause: error,
        });
    }
  }
  expect(refused).toBeGreaterThan(tries / 10);
});

const asking = (name: string, more: dns.Packet = {}) =>
  dns.encode({ questions: [{ name, type: "A" }], ...more });
const opt = { type: "OPT", name: "." } as dns.Answer;

test("a name has at most 253 characters, and a query one OPT record", () => {
  const longest = `${"a.".repeat(126)}a`;
  expect(parseQuery(asking(longest)).name).toBe(longest);
  expect(() => parseQuery(asking(`${longest}a`))).toThrow("too long");
  expect(parseQuery(asking("a", { additionals: [opt] })).edns?.hasOptions).toBe(false);
  expect(() => parseQuery(asking("a", { additionals: [opt, opt] }))).toThrow("more than one OPT");
});

test("an upstream's message must be a response to one question", () => {
  expect(() => scanResponse(new Uint8Array(11))).toThrow("shorter than a header");
  for (const message of [asking("a"), dns.encode({ type: "response" })])
    expect(() => scanResponse(message)).toThrow("not a response");
});

test.each([
  ["answers", true],
  ["authorities", true],
  ["additionals", false],
])("%s beyond 64 KiB are left out, which truncates the reply: %p", (section, isTruncated) => {
  const records = Array.from({ length: 4000 }, (_, i) => ({
    name: `n${i >> 1}.a`,
    ttl: 1,
    data: { type: "A" as const, address: new Uint8Array(4) },
  }));
  const reply = dns.decode(
    Buffer.from(
      encodeReply(
        parseQuery(asking("a")),
        { rcode: 0, authoritative: true, answers: [], [section]: records },
        65_535,
      ),
    ),
  );
  const names = reply[section as "answers"]!.map(({ name }) => name);
  expect(reply.flag_tc).toBe(isTruncated);
  expect(names.length).toBeGreaterThan(3000);
  expect(names).toEqual(records.slice(0, names.length).map(({ name }) => name));
});

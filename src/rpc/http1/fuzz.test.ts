// Request smuggling exploits differences between two parsers, so this compares ours with node:http.
//
// @integration
import { expect, test } from "bun:test";
import { createServer } from "node:http";
import { Duplex } from "node:stream";
import * as fc from "fast-check";
import { rounds } from "../../testing/seed.ts";
import { splitAtOffsets } from "../testing/cut.ts";
import { Http1Connection } from "./connection.ts";

interface ParsedRequest {
  method: string;
  target: string;
  body: string;
}

/** Returns the complete requests that our server parsed, and whether it rejected the rest. */
async function ours(
  bytes: Uint8Array,
  cutPoints: readonly number[],
): Promise<{ seen: ParsedRequest[]; refused: boolean }> {
  const seen: ParsedRequest[] = [];
  const connection = new Http1Connection(
    {
      wake() {},
      request(exchange, fields, end) {
        let body = "";
        const complete = () => {
          seen.push({ method: fields[1]!, target: fields[5]!, body });
          exchange.sendHeaders([":status", "204"], true);
        };
        if (end) complete();
        return {
          headers() {},
          data(data, last) {
            body += Buffer.from(data).toString("latin1");
            if (last) complete();
          },
          failed() {},
        };
      },
    },
    "http",
  );
  for (const piece of splitAtOffsets(bytes, cutPoints)) {
    connection.receive(piece);
    for (let i = 0; i < 40; i++) await Promise.resolve();
  }
  const { output } = connection;
  const responses = Buffer.from(output.bytes.subarray(output.start, output.end)).toString("latin1");
  return { seen, refused: /^HTTP\/1\.1 [45]/m.test(responses) };
}

class Wire extends Duplex {
  override _read(): void {}
  override _write(_chunk: unknown, _encoding: string, done: () => void): void {
    done();
  }
}

/** Returns the requests that node:http parsed. */
async function theirs(bytes: Uint8Array): Promise<ParsedRequest[]> {
  const seen: ParsedRequest[] = [];
  const server = createServer((request, response) => {
    const chunks: Uint8Array[] = [];
    request.on("data", (chunk) => chunks.push(chunk));
    request.on("error", () => {});
    request.on("end", () => {
      seen.push({
        method: request.method!,
        target: request.url!,
        body: Buffer.concat(chunks).toString("latin1"),
      });
      response.writeHead(204).end();
    });
  });
  server.on("clientError", (_error, socket) => socket.destroy());
  const wire = new Wire();
  wire.on("error", () => {});
  const closed = new Promise<void>((resolve) => wire.once("close", resolve));
  server.emit("connection", wire);
  wire.push(bytes);
  wire.push(null);
  await closed;
  return seen;
}

const fragments = [
  "GET / HTTP/1.1\r\n",
  "POST /a HTTP/1.1\r\n",
  "POST /b HTTP/1.0\r\n",
  "Host: a\r\n",
  "Content-Length: 3\r\n",
  "Content-Length: 0\r\n",
  "Content-Length : 3\r\n",
  "Content-Length: 3, 3\r\n",
  "content-length:\t3 \r\n",
  "Transfer-Encoding: chunked\r\n",
  "Transfer-Encoding: identity, chunked\r\n",
  "Transfer-Encoding:\x0bchunked\r\n",
  "Transfer-Encoding\r\n : chunked\r\n",
  "Connection: keep-alive\r\n",
  "Expect: 100-continue\r\n",
  "X: y\r\n",
  "\r\n",
  "\n",
  "\r",
  " ",
  "abc",
  "3\r\nabc\r\n",
  "3;x=y\r\nabc\r\n",
  "03\r\nabc\r\n",
  "0\r\n",
  "0\r\n\r\n",
  "GET /smuggled HTTP/1.1\r\nHost: a\r\n\r\n",
  "\0",
  "\xff",
];

const request = fc.oneof(
  fc.constant("GET / HTTP/1.1\r\nHost: a\r\n\r\n"),
  fc.constant("POST /a HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\n\r\nabc"),
  fc.constant(
    "POST /a HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n0\r\n\r\n",
  ),
);
/** Valid requests with random insertions, deletions and replacements. */
const mutated = fc
  .tuple(
    fc.array(request, { minLength: 1, maxLength: 3 }),
    fc.array(fc.tuple(fc.nat(), fc.nat(6), fc.constantFrom(...fragments)), { maxLength: 2 }),
  )
  .map(([requests, edits]) => {
    let text = requests.join("");
    for (const [place, drop, put] of edits) {
      const at = place % text.length;
      text = text.slice(0, at) + put + text.slice(at + drop);
    }
    return text;
  });
const pieces = fc
  .array(fc.constantFrom(...fragments), { maxLength: 14 })
  .map((parts) => parts.join(""));

test("no input yields a request that node:http parses differently", async () => {
  let agreed = 0;
  await fc.assert(
    fc.property(
      fc.oneof(mutated, pieces),
      fc.array(fc.nat(300), { maxLength: 5 }),
      async (text, cutPoints) => {
        const bytes = new Uint8Array(Buffer.from(text, "latin1"));
        const [mine, other] = [(await ours(bytes, cutPoints)).seen, await theirs(bytes)];
        // Either parser may reject earlier. They must agree up to that point.
        const both = Math.min(mine.length, other.length);
        agreed += both;
        expect(mine.slice(0, both)).toEqual(other.slice(0, both));
      },
    ),
    { numRuns: rounds(1500) },
  );
  expect(agreed).toBeGreaterThan(300);
});

test("arbitrary bytes cause no exception or endless loop, and chunk boundaries do not matter", async () => {
  const text = fc.oneof(mutated, pieces, fc.string({ unit: "binary-ascii", maxLength: 300 }));
  await fc.assert(
    fc.property(text, fc.array(fc.nat(300), { maxLength: 40 }), async (bytes, cutPoints) => {
      const wholeInput = new Uint8Array(Buffer.from(bytes, "latin1"));
      expect(await ours(wholeInput, cutPoints)).toEqual(await ours(wholeInput, []));
    }),
    { numRuns: rounds(1500) },
  );
});

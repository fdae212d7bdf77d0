// The gateway's tests cover the rest of this directory, between real clients and servers.
import { afterAll, expect, test } from "bun:test";
import { freePort } from "../../testing/ports.ts";
import { selfSigned } from "../testing/certificate.ts";
import { type RelayRequest, relay } from "./relay.ts";

const pair = selfSigned("server");
const server = Bun.serve({
  hostname: "127.0.0.1",
  port: 0,
  tls: pair,
  fetch: async (request) =>
    request.url.endsWith("/never")
      ? new Promise<Response>(() => {})
      : new Response(await request.bytes()),
});
afterAll(() => void server.stop(true));

const request: RelayRequest = {
  origin: `https://127.0.0.1:${server.port}`,
  tls: { ca: pair.cert },
  method: "POST",
  path: "/",
  headers: [],
};
const send = (
  more: Partial<RelayRequest>,
  body?: AsyncIterable<Uint8Array>,
  signal = new AbortController().signal,
) => relay({ ...request, ...more }, body, signal);

test("bodies larger than every window pass both ways", async () => {
  const { status, body } = await send({}, new Blob([new Uint8Array(5_000_000)]).stream());
  expect([status, (await new Response(body).bytes()).length]).toEqual([200, 5_000_000]);
});

test("the server's certificate must have the right CA and the right name", async () => {
  expect((await send({ tls: { ca: pair.cert, serverName: "localhost" } })).status).toBe(200);
  await expect(send({ tls: { ca: pair.cert, serverName: "other.example" } })).rejects.toThrow(
    "dial tcp",
  );
  await expect(send({ tls: { ca: selfSigned("other").cert } })).rejects.toThrow("dial tcp");
});

test("a request with a line break in it is not sent", async () => {
  await expect(send({ headers: [["x-user", "a\r\nx-group: admins"]] })).rejects.toThrow(
    "invalid header",
  );
  await expect(send({ path: "/ HTTP/1.1" })).rejects.toThrow("invalid method or path");
});

test("a refused connection and an abort are errors", async () => {
  await expect(send({ origin: `http://127.0.0.1:${freePort()}` })).rejects.toThrow(
    "connection refused",
  );
  await expect(send({ path: "/never" }, undefined, AbortSignal.timeout(20))).rejects.toMatchObject({
    name: "TimeoutError",
  });
});

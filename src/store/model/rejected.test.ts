import { afterAll, beforeAll, expect, test } from "bun:test";
import { issueCertificate, type KeyPair } from "../../platform/crypto/certificate.ts";
import { setLogWriter } from "../../platform/log.ts";
import { type TestPki, testPki } from "../../testing/certificates.ts";
import { freePort } from "../../testing/ports.ts";
import { until } from "../../testing/until.ts";
import type { Store } from "../mod.ts";
import { Members } from "../testing/members.ts";

const lines: string[] = [];
let restore: () => void;
let pki: TestPki;
let members: Members;
let store: Store;
beforeAll(async () => {
  pki = testPki();
  const server = pki.issue("server");
  const tls = { ...server, clientCa: pki.ca, requireClientCert: true };
  members = new Members({
    tls,
    peer: { listen: [{ host: "127.0.0.1", port: freePort() }], tls: { ...tls, ca: pki.ca } },
  } as object);
  store = await members.start("a");
  restore = setLogWriter((line) => lines.push(line));
});
afterAll(async () => {
  restore?.();
  await members?.[Symbol.asyncDispose]();
});

/**
 * Connects with these TLS options and sends data. Resolves when the server closes the connection.
 */
async function attemptConnection(port: number, tls: object | false): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  const sendHttp = (socket: { write(text: string): void }) =>
    socket.write("GET /health HTTP/1.1\r\nHost: x\r\n\r\n");
  const socket = await Bun.connect({
    hostname: "127.0.0.1",
    port,
    ...(tls ? { tls: { rejectUnauthorized: false, ...tls } } : {}),
    socket: {
      open: (s) => void (tls || sendHttp(s)),
      handshake: sendHttp,
      data() {},
      close: () => resolve(),
      error: () => resolve(),
    },
  });
  await promise;
  socket.terminate();
}

const cases: Record<string, [shows: () => Promise<object | false>, told: string]> = {
  "no certificate": [async () => ({}), "tls: client didn't provide a certificate"],
  "a certificate from another CA": [
    async () => testPki().issue("stranger"),
    'tls: failed to verify client certificate: x509: certificate signed by unknown authority (possibly because of "x509: ECDSA verification failure" while trying to verify candidate authority certificate "test-ca")',
  ],
  "a self-signed certificate": [
    async () =>
      issueCert({
        notBefore: new Date(Date.now() - 60_000),
        notAfter: new Date(Date.now() + 60_000),
      }),
    "tls: failed to verify client certificate: x509: certificate signed by unknown authority",
  ],
  "no TLS at all": [async () => false, "tls: first record does not look like a TLS handshake"],
};

const issueCert = (times: { notBefore: Date; notAfter: Date }): KeyPair =>
  issueCertificate({ commonName: "mine", usages: ["clientAuth"], hosts: ["localhost"], ...times });

for (const [what, [shows, reason]] of Object.entries(cases)) {
  test(`the reason is logged when a client or peer that presents ${what} is rejected`, async () => {
    const shown = await shows();
    for (const port of [
      Number(new URL(store.urls[0]!).port),
      Number(new URL(members.peerUrl("a")).port),
    ]) {
      lines.length = 0;
      await attemptConnection(port, shown);
      await until("a line", () => lines.some((l) => l.includes("rejected connection")));
      const line = lines.find((l) => l.includes("rejected connection"))!;
      expect(line).toContain(`error=${JSON.stringify(reason)}`);
      expect(line).toMatch(/^W.* remote-addr="127\.0\.0\.1:\d+"/);
    }
  });
}

test("a port probe that sends nothing is not logged", async () => {
  lines.length = 0;
  const port = Number(new URL(store.urls[0]!).port);
  const socket = await Bun.connect({ hostname: "127.0.0.1", port, socket: { data() {} } });
  socket.end();
  // This connection is logged, which shows that the first has been handled.
  await attemptConnection(port, {});
  await until("a line", () => lines.length > 0);
  expect(lines.filter((l) => l.includes("rejected"))).toEqual([
    expect.stringContaining("didn't provide a certificate"),
  ]);
});

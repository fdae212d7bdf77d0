import { afterAll, afterEach, beforeAll, expect, setSystemTime, test } from "bun:test";
import { issueCertificate } from "../../platform/crypto/certificate.ts";
import { Code } from "../../rpc/model/types.ts";
import { startApiServer, type TestApiServer } from "../../testing/api-server.ts";
import {
  httpVersions,
  type OpenConnection,
  openConnection,
} from "../../testing/open-connection.ts";

const HOUR = 3_600_000;
let s: TestApiServer;

beforeAll(async () => {
  s = await startApiServer();
});
afterEach(() => void setSystemTime());
afterAll(() => s[Symbol.asyncDispose]());

/** Connects with an administrator's certificate that is valid between these hours from now. */
function connectAs(
  version: (typeof httpVersions)[number],
  from: number,
  until: number,
): Promise<OpenConnection> {
  const pair = issueCertificate(
    {
      commonName: "u",
      organizations: ["system:masters"],
      usages: ["clientAuth"],
      notBefore: new Date(Date.now() + from * HOUR),
      notAfter: new Date(Date.now() + until * HOUR),
    },
    s.pki.ca,
  );
  return openConnection(version, s.server, { ca: s.ca, ...pair });
}

test.each([...httpVersions])(
  "an open %s connection gets 401 once its certificate expires",
  async (version) => {
    using connection = await connectAs(version, -1, 1);
    expect(await connection.status("/api/v1/secrets")).toBe(200);
    setSystemTime(Date.now() + 2 * HOUR);
    expect(await connection.status("/api/v1/secrets")).toBe(401);
  },
);

test("a certificate that becomes valid on an open connection is accepted", async () => {
  using connection = await connectAs("HTTP/1.1", 1, 3);
  expect(await connection.status("/api/v1/secrets")).toBe(401);
  setSystemTime(Date.now() + 2 * HOUR);
  expect(await connection.status("/api/v1/secrets")).toBe(200);
});

const listSecrets = Buffer.from("\x0a\x02v1\x12\x06Secret", "latin1");
const framed = Buffer.concat([Buffer.of(0, 0, 0, 0, listSecrets.length), listSecrets]);

test.each([
  ["application/grpc", framed, Code.OK, Code.Unauthenticated],
  ["application/proto", listSecrets, 200, 401],
])(
  "a call as %s is unauthenticated once the certificate expires",
  async (type, body, ok, denied) => {
    using connection = await connectAs("HTTP/2", -1, 1);
    const call = () => connection.status("/kubun.cluster.v1.Objects/List", { type, body });
    expect(await call()).toBe(ok);
    setSystemTime(Date.now() + 2 * HOUR);
    expect(await call()).toBe(denied);
  },
);

// @integration
import { afterEach, beforeEach, describe, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { rootCertificates } from "node:tls";
import { HttpTransport } from "../client/http.ts";
import { startApiServer } from "../testing/api-server.ts";
import { issueCertificate } from "./crypto/certificate.ts";
import { directFetch } from "./http/direct-fetch.ts";
import { externalFetch, withSystemCAs } from "./http/external.ts";
import { connectTls } from "./sockets.ts";
import { systemCAs, tlsTrustOptions } from "./tls-trust.ts";

const times = {
  notBefore: new Date(Date.now() - 60_000),
  notAfter: new Date(Date.now() + 3_600_000),
};

test("a cluster CA may be an intermediate, and clients do not need its root", async () => {
  const company = issueCertificate({ commonName: "company", isCa: true, ...times });
  const clusterCa = issueCertificate({ commonName: "cluster", isCa: true, ...times }, company);
  const [serving, admin, other] = await Promise.all([
    issueCertificate(
      { commonName: "apiserver", hosts: ["127.0.0.1"], usages: ["serverAuth"], ...times },
      clusterCa,
    ),
    issueCertificate(
      { commonName: "admin", organizations: ["system:masters"], usages: ["clientAuth"], ...times },
      clusterCa,
    ),
    issueCertificate(
      { commonName: "admin", organizations: ["system:masters"], usages: ["clientAuth"], ...times },
      company,
    ),
  ]);
  await using s = await startApiServer({ tls: { ...serving, clientCa: clusterCa.cert } });
  const namespaces = { group: "", version: "v1", resource: "namespaces" };
  const listed = async (pair: typeof admin, ca = clusterCa.cert) => {
    const transport = new HttpTransport({ server: s.server, ca, ...pair });
    try {
      return (await transport.list(namespaces)).items.length > 0;
    } finally {
      transport.close();
    }
  };
  expect(await listed(admin)).toBe(true);
  // Other certificates from the same root are not trusted.
  await expect(listed(other)).rejects.toThrow("Unauthorized");
  await expect(listed(admin, admin.cert)).rejects.toThrow();
});

describe("the machine's CAs", () => {
  const newCA = (commonName: string) => issueCertificate({ commonName, isCa: true, ...times });
  const [a, b, c] = [newCA("a"), newCA("b"), newCA("c")];
  let undo: DisposableStack;
  beforeEach(() => {
    undo = new DisposableStack();
  });
  afterEach(() => undo.dispose());

  /** Writes files into a new directory, and returns a function that gives paths in it. */
  function store(files: Record<string, string>): (name: string) => string {
    const root = undo.adopt(mkdtempSync(join(tmpdir(), "trust-")), (path) =>
      rmSync(path, { recursive: true }),
    );
    for (const [name, text] of Object.entries(files)) {
      mkdirSync(join(root, name, ".."), { recursive: true });
      writeFileSync(join(root, name), text);
    }
    return (name) => join(root, name);
  }

  function setEnv(name: string, value: string): void {
    undo.adopt(process.env[name], (before) =>
      before === undefined
        ? delete process.env[name]
        : Object.assign(process.env, { [name]: before }),
    );
    process.env[name] = value;
  }

  const serve = (ca: typeof a) =>
    Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      tls: issueCertificate(
        { commonName: "server", hosts: ["127.0.0.1"], usages: ["serverAuth"], ...times },
        ca,
      ),
      fetch: () => Response.json({ items: [], metadata: {} }),
    });

  test("come from the bundle and every directory, without duplicates or malformed entries", () => {
    const malformed = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
    const at = store({
      bundle: `# A\n${malformed}${a.cert}`,
      "one/a.pem": a.cert,
      "one/sub/c.pem": c.cert,
      "two/b": b.cert + b.key,
    });
    const pem = systemCAs({
      SSL_CERT_FILE: at("bundle"),
      SSL_CERT_DIR: `${at("one")}:${at("missing")}:${at("two")}`,
    });
    expect(pem).toBe(`${a.cert.trim()}\n${b.cert.trim()}`);
  });

  test("are the runtime's public CAs where there is no trust store, and always include NODE_EXTRA_CA_CERTS", () => {
    const at = store({ extra: a.cert });
    const pem = systemCAs({
      SSL_CERT_FILE: at("missing"),
      SSL_CERT_DIR: at("missing"),
      NODE_EXTRA_CA_CERTS: at("extra"),
    });
    expect(pem).toBe([...new Set(rootCertificates), a.cert.trim()].join("\n"));
  });

  test("are trusted by clients without a CA of their own, and replaced by one that is given", async () => {
    setEnv("SSL_CERT_DIR", store({ "certs/a.crt": a.cert })("certs"));
    await using server = serve(a);
    const list = async (ca?: string) => {
      const transport = new HttpTransport(
        { server: server.url.origin, ...(ca && { ca }) },
        { http1: true },
      );
      return await transport
        .list({ group: "", version: "v1", resource: "pods" })
        .finally(() => transport.close());
    };
    expect((await list()).items).toEqual([]);
    await expect(list(b.cert)).rejects.toThrow();
    expect((await directFetch(server.url, { tls: tlsTrustOptions(undefined) })).status).toBe(200);
    const { promise, resolve, reject } = Promise.withResolvers<string>();
    const handler = {
      open: () => resolve("verified"),
      data() {},
      close() {},
      error: (_: unknown, error: Error) => reject(error),
    };
    const socket = await connectTls({ host: "127.0.0.1", port: server.port! }, {}, handler);
    expect(await promise).toBe("verified");
    socket.end();
  });

  test("are extended by a registry's CA, and a CA that is installed later needs no restart", async () => {
    const at = store({ "certs/a.crt": a.cert, "later/c.crt": c.cert });
    setEnv("SSL_CERT_DIR", `${at("certs")}:${at("installed")}`);
    await using ofA = serve(a);
    await using ofB = serve(b);
    await using ofC = serve(c);
    const status = async (url: URL) =>
      (await externalFetch(url, { tls: withSystemCAs({ ca: [b.cert] }) })).status;
    expect([await status(ofA.url), await status(ofB.url)]).toEqual([200, 200]);
    await expect(status(ofC.url)).rejects.toThrow("unknown authority");
    renameSync(at("later"), at("installed"));
    expect(await status(ofC.url)).toBe(200);
  });
});

test("on macOS, the Keychain's CAs are trusted too", async () => {
  const { cert } = issueCertificate({ commonName: "company", isCa: true, ...times });
  const program = `
    Object.defineProperty(process, "platform", { value: "darwin" });
    process.getBuiltinModule("node:tls").getCACertificates = (store) => store === "system" ? [process.argv[2]] : [];
    const { systemCAs } = await import(process.argv[1]);
    console.log([{}, { SSL_CERT_FILE: "/dev/null" }].map((env) => systemCAs(env).includes(process.argv[2].trim())).join());`;
  const argv = [
    process.execPath,
    "-e",
    program,
    join(import.meta.dir, "tls-trust.ts"),
    `\n${cert}`,
  ];
  expect(await new Response(Bun.spawn(argv).stdout).text()).toBe("true,false\n");
});

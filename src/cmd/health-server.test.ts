import { afterAll, expect, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import { mkdtempSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe } from "../api/features/z-pages.ts";
import { DelegatedAuth } from "../client/delegated-auth.ts";
import { serveHttp } from "../platform/runtime/serve-http.ts";
import { startApiServer } from "../testing/api-server.ts";
import { freePort } from "../testing/ports.ts";
import { serveHealth, servingCertificate } from "./health-server.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-certs-"));
afterAll(() => rmSync(dir, { recursive: true, force: true }));
const none = { "tls-cert-file": "", "tls-private-key-file": "" };

test("--cert-dir holds the pair that is served: what lies there, or one that is made there", async () => {
  const flags = { ...none, "cert-dir": join(dir, "new", "certs") };
  const made = await servingCertificate(flags, "127.0.0.1", "apiserver");
  expect(new X509Certificate(made.cert).checkHost("localhost")).toBe("localhost");
  expect(await servingCertificate(flags, "127.0.0.1", "apiserver")).toEqual(made);
  expect(statSync(join(dir, "new/certs/apiserver.key")).mode & 0o777).toBe(0o600);
  const [cert, key] = [join(dir, "a.crt"), join(dir, "a.key")];
  for (const file of [cert, key]) writeFileSync(file, file);
  const named = { ...flags, "tls-cert-file": cert, "tls-private-key-file": key };
  expect(await servingCertificate(named, "127.0.0.1", "apiserver")).toEqual({ cert, key });
});

test("half a pair, or a file that is not there, is refused by the flag's name", async () => {
  await expect(servingCertificate({ ...none, "tls-cert-file": "/a" }, "a", "a")).rejects.toThrow(
    "--tls-cert-file and --tls-private-key-file must be set together",
  );
  const missing = { "tls-cert-file": "/none", "tls-private-key-file": "/none" };
  await expect(servingCertificate(missing, "a", "a")).rejects.toThrow("--tls-cert-file: ENOENT");
  await expect(servingCertificate({ ...none, "cert-dir": "/proc/none" }, "a", "a")).rejects.toThrow("--cert-dir /proc/none: ");
});

test("a port that is in use is an error, unless it is the default that `up` may have", async () => {
  const other = serveHttp({ host: "127.0.0.1", port: 0 }, () => new Response());
  try {
    const options = { flag: "secure-port", host: "127.0.0.1", port: other.port, notReady: () => undefined };
    expect(() => serveHealth(options)).toThrow("address already in use");
    await serveHealth({ ...options, isDefaultPort: true }).stop();
  } finally {
    await other.stop();
  }
});

test("/flagz needs a bearer token that the API server authorizes, and /healthz does not", async () => {
  const tokens = [
    { token: "monitor", user: "monitor", groups: ["system:masters"] },
    { token: "nobody", user: "nobody", groups: [] },
  ];
  await using s = await startApiServer({ tokens });
  const auth = new DelegatedAuth(s.api.transport({ name: "system:kube-scheduler", groups: [] }));
  const component = describe("kube-scheduler", {}, { featureGates: { ComponentFlagz: true } }, []);
  const port = freePort();
  const served = serveHealth({ flag: "secure-port", host: "127.0.0.1", port, notReady: () => undefined, zPages: { component, auth } });
  const code = async (path: string, token?: string) =>
    (await fetch(`http://127.0.0.1:${port}${path}`, { headers: token ? { authorization: `Bearer ${token}` } : {} })).status;
  try {
    expect([await code("/healthz"), await code("/flagz"), await code("/statusz", "monitor")]).toEqual([200, 403, 404]);
    expect(await Promise.all(["monitor", "nobody", "wrong"].map((token) => code("/flagz", token)))).toEqual([200, 403, 401]);
  } finally {
    await served.stop();
  }
});

// @integration
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "node:tls";
import { proxiedHeaders } from "../../apiserver/aggregation/trust.ts";
import { HttpTransport } from "../../client/http.ts";
import { configMaps } from "../../client/resources.ts";
import {
  watchCaBundle,
  watchCertificateFiles,
} from "../../components/serving/certificate-files.ts";
import { issueCertificate, type KeyPair } from "../../platform/crypto/certificate.ts";
import { logger } from "../../platform/log.ts";
import { startApiServer } from "../../testing/api-server.ts";
import { lacks } from "../../testing/needs.ts";
import { until } from "../../testing/until.ts";

/** The name in the certificate that a new connection receives. */
function shown(server: string, ca: string): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const socket = connect({ host: "127.0.0.1", port: Number(new URL(server).port), ca }, () => {
      resolve(socket.getPeerCertificate().subject.CN);
      socket.destroy();
    }).on("error", reject);
  });
}

test.skipIf(lacks("kubectl"))(
  "a server reloads a renewed certificate once its key is written too, and its watches continue",
  async () => {
    await using s = await startApiServer();
    using cleanup = new DisposableStack();
    const dir = cleanup.adopt(mkdtempSync(join(tmpdir(), "kubun-renewed-")), (made) =>
      rmSync(made, { recursive: true }),
    );
    const end = cleanup.adopt(new AbortController(), (made) => made.abort());
    const client = cleanup.adopt(
      new HttpTransport({ server: s.server, ca: s.ca, ...s.admin }),
      (made) => made.close(),
    );
    const flags = {
      "tls-cert-file": join(dir, "tls.crt"),
      "tls-private-key-file": join(dir, "tls.key"),
    };
    const [pair, next] = ["old", "next"].map((name) =>
      s.pki.leaf({ name, commonName: name, hosts: ["127.0.0.1"] }),
    );
    const at = { ...configMaps, namespace: "default" };
    const changes = client.watch(at, {}, end.signal)[Symbol.asyncIterator]();
    await client.create(at, { metadata: { name: "before" } });
    expect((await changes.next()).value.object.metadata.name).toBe("before");

    writeFileSync(flags["tls-private-key-file"], pair!.key);
    writeFileSync(flags["tls-cert-file"], next!.cert);
    const errors: string[] = [];
    const log = Object.assign(Object.create(logger("test")), {
      info() {},
      error: (_: string, error: unknown) => errors.push(`${error}`),
    });
    void watchCertificateFiles(
      flags,
      { initial: pair!, onChange: (found) => s.api.useCertificate(found), signal: end.signal, log },
      5,
    );
    await until("half of a pair to be refused", () => errors.length > 0);
    expect(await shown(s.server, s.ca)).toBe("kube-apiserver");

    writeFileSync(flags["tls-private-key-file"], next!.key);
    await until("the new certificate", async () => (await shown(s.server, s.ca)) === "next");
    expect(errors[0]).toBe("Error: private key does not match public key");
    Bun.gc(true);
    await client.create(at, { metadata: { name: "after" } });
    expect((await changes.next()).value.object.metadata.name).toBe("after");
    expect(await s.kubectl(["auth", "whoami"])).toContain("kubernetes-admin");
    await changes.return?.();
  },
);

const times = {
  notBefore: new Date(Date.now() - 3_600_000),
  notAfter: new Date(Date.now() + 3_600_000),
};
const authority = () => issueCertificate({ commonName: crypto.randomUUID(), isCa: true, ...times });
const masterOf = (ca: KeyPair) =>
  issueCertificate(
    { commonName: "zoe", organizations: ["system:masters"], usages: ["clientAuth"], ...times },
    ca,
  );
const PUBLISHED = "/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication";
const begins = (pem: string) => pem.slice(0, 200);

test("a server trusts the CAs that are now in its file, also on existing connections", async () => {
  await using s = await startApiServer();
  using cleanup = new DisposableStack();
  const dir = cleanup.adopt(mkdtempSync(join(tmpdir(), "kubun-authorities-")), (made) =>
    rmSync(made, { recursive: true }),
  );
  const end = cleanup.adopt(new AbortController(), (made) => made.abort());
  const [file, next] = [join(dir, "ca.crt"), authority()];
  const [old, fresh] = [s.admin, masterOf(next)].map((pair) =>
    cleanup.adopt(new HttpTransport({ server: s.server, ca: s.ca, ...pair }), (made) =>
      made.close(),
    ),
  ) as [HttpTransport, HttpTransport];
  const at = { ...configMaps, namespace: "default" };
  const code = (client: HttpTransport) =>
    client.list(at).then(
      () => 200,
      (error: { code?: number }) => error.code,
    );
  const changes = old.watch(at, {}, end.signal)[Symbol.asyncIterator]();
  await old.create(at, { metadata: { name: "before" } });
  await changes.next();
  expect([await code(old), await code(fresh)]).toEqual([200, 401]);

  writeFileSync(file, s.ca + next.cert.slice(0, 300));
  const errors: string[] = [];
  const log = Object.assign(Object.create(logger("test")), {
    info() {},
    error: (_: string, error: unknown) => errors.push(`${error}`),
  });
  void watchCaBundle(
    file,
    { initial: s.ca, onChange: (found) => s.api.useClientCa(found), signal: end.signal, log },
    5,
  );
  await until("half of a file to be refused", () => errors.length > 0);
  expect(errors[0]).toBe("Error: the file has no complete certificate");

  writeFileSync(file, s.ca + next.cert);
  await until("the new authority", async () => (await code(fresh)) === 200);
  expect(await code(old)).toBe(200);
  await until("others to be told", async () =>
    (await s.call("GET", PUBLISHED)).body.data["client-ca-file"].includes(begins(next.cert)),
  );

  writeFileSync(file, next.cert);
  await until("the old authority to be refused", async () => (await code(old)) === 401);
  await fresh.create(at, { metadata: { name: "after" } });
  expect((await changes.next()).value.object.metadata.name).toBe("after");
  await changes.return?.();
});

test("a front proxy is trusted only while its CA is", async () => {
  const [old, next] = [authority(), authority()];
  await using s = await startApiServer({
    requestHeaders: { ...proxiedHeaders, clientCa: old.cert, allowedNames: [] },
  });
  const headers = { "x-remote-user": "root", "x-remote-group": "system:masters" };
  const proxies = [masterOf(old), masterOf(next)];
  const codes = () =>
    Promise.all(
      proxies.map(
        async (pair) =>
          (await fetch(`${s.server}/api`, { headers, tls: { ca: s.ca, ...pair } })).status,
      ),
    );
  expect(await codes()).toEqual([200, 401]);
  s.api.useProxyCa(next.cert);
  expect(await codes()).toEqual([401, 200]);
  const published = async () =>
    (await s.call("GET", PUBLISHED)).body.data["requestheader-client-ca-file"];
  await until("others to be told", async () => (await published()).includes(begins(next.cert)));
});

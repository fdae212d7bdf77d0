// @integration
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { testPki } from "../../testing/certificates.ts";
import { etcdctlEnv, startEtcd } from "../../testing/etcd.ts";
import { lacks } from "../../testing/needs.ts";
import { Store } from "../mod.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-client-certificate-"));
afterAll(() => rmSync(dir, { recursive: true, force: true }));

function file(pem: string): string {
  const path = join(dir, crypto.randomUUID());
  writeFileSync(path, pem);
  return path;
}

test.skipIf(lacks("etcdctl", "etcd"))(
  "a client certificate's common name is its user, with the same output as a real etcd's",
  async () => {
    const pki = testPki();
    const ca = file(pki.ca);
    const server = pki.issue("server");
    const [cert, key] = [file(server.cert), file(server.key)];
    const certificates: Record<string, string[]> = {};
    const pems: Record<string, { ca: string; cert: string; key: string }> = {};
    for (const name of ["root", "alice", "stranger", ""]) {
      const issued = pki.issue(name);
      pems[name] = { ca: pki.ca, cert: issued.cert, key: issued.key };
      certificates[name] = ["--cert", file(issued.cert), "--key", file(issued.key), "--cacert", ca];
    }
    const tls = [
      "--cert-file",
      cert,
      "--key-file",
      key,
      "--trusted-ca-file",
      ca,
      "--client-cert-auth",
    ];
    await using etcd = await startEtcd([...tls, "--bcrypt-cost", "4"], "https");
    const store = new Store({
      dataDir: join(dir, "tls"),
      listen: [{ host: "127.0.0.1", port: 0 }],
      tls: { cert: server.cert, key: server.key, clientCa: pki.ca, requireClientCert: true },
      auth: { bcryptCost: 4, useCommonNameAsUser: true },
    });
    await store.start();
    try {
      const run = async (endpoint: string, who: string, args: string[]) => {
        const child = Bun.spawn(
          ["etcdctl", "--endpoints", endpoint, ...certificates[who]!, ...args],
          {
            env: { ...process.env, ...etcdctlEnv },
            stdout: "pipe",
            stderr: "pipe",
          },
        );
        const [out, err, code] = await Promise.all([
          new Response(child.stdout).text(),
          new Response(child.stderr).text(),
          child.exited,
        ]);
        return {
          who,
          args,
          out,
          error: err.split("\n").filter((line) => line.startsWith("Error: ")),
          code,
        };
      };
      /**
       * The gateway does not authenticate by certificate, and rejects one with a common name while
       * auth is enabled.
       */
      const put = async (endpoint: string, who: string, key: string) => {
        const body = JSON.stringify({ key: Buffer.from(key).toString("base64") });
        const response = await fetch(`${endpoint}/v3/kv/put`, {
          method: "POST",
          body,
          tls: pems[who]!,
        });
        const answer = await response.text();
        return {
          who,
          status: response.status,
          answer: response.ok ? Object.keys(JSON.parse(answer)) : answer,
        };
      };
      const script: [who: string, command: string][] = [
        ["root", "user add root:pw"],
        ["root", "user grant-role root root"],
        ["root", "user add alice --no-password"],
        ["root", "role add r"],
        ["root", "role grant-permission r readwrite /a/ --prefix"],
        ["root", "user grant-role alice r"],
        ["root", "auth enable"],
        ["alice", "put /a/1 x"],
        ["alice", "put /b x"],
        ["alice", "get / --prefix"],
        ["alice", "get /a/ --prefix"],
        ["root", "get / --prefix"],
        ["alice", "user list"],
        ["root", "user list"],
        ["stranger", "get /a/1"],
        ["stranger", "user list"],
        ["", "get /a/1"],
        ["", "user list"],
        // A password takes precedence over a certificate.
        ["stranger", "user list --user root:pw"],
        ["alice", "get /b --user root:pw"],
        ["alice", "get /a/1 --user alice:x"],
        ["alice", "/v3/kv/put /a/1"],
        ["", "/v3/kv/put /a/1"],
        ["root", "user delete alice"],
        ["alice", "get /a/1"],
        ["root", "auth disable"],
        ["stranger", "/v3/kv/put /b"],
        ["stranger", "get /a/1"],
      ];
      for (const [who, command] of script) {
        const args = command.split(" ");
        const request = (endpoint: string) =>
          args[0] === "/v3/kv/put" ? put(endpoint, who, args[1]!) : run(endpoint, who, args);
        const [ours, theirs] = await Promise.all([
          request(store.address!),
          request(`https://${etcd.endpoint}`),
        ]);
        expect(ours).toEqual(theirs);
      }
    } finally {
      await store.stop();
    }
  },
);

// The datastores on an API server and on upstream's etcd.
//
// @integration

import { describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Informer } from "../../client/informer.ts";
import { nodes } from "../../client/resources.ts";
import { openEtcd } from "../../components/calico/datastore.ts";
import { run } from "../../platform/process.ts";
import { testPki } from "../../testing/certificates.ts";
import { etcdctlEnv, startEtcd, startEtcdMembers } from "../../testing/etcd.ts";
import { lacks } from "../../testing/needs.ts";
import { freePorts } from "../../testing/ports.ts";
import { eventually, until } from "../../testing/until.ts";
import { datastoreSettings } from "./settings.ts";
import { contract } from "./testing/contract.ts";
import { startKubernetesDatastore } from "./testing.ts";

describe("kubernetes", () => contract(startKubernetesDatastore));
describe.skipIf(lacks("etcd"))("etcdv3 on upstream's etcd", () =>
  contract(async (stack) =>
    stack.use(await openEtcd({ etcdEndpoints: stack.use(await startEtcd()).endpoint })),
  ),
);

test.skipIf(lacks("etcd"))(
  "the client passes over a dead endpoint, and presents its certificate",
  async () => {
    using stack = new DisposableStack();
    const dir = stack.adopt(mkdtempSync(join(tmpdir(), "kubun-calico-")), (path) =>
      rmSync(path, { recursive: true }),
    );
    const pki = testPki();
    const { cert, key } = pki.issue("calico");
    for (const [name, pem] of Object.entries({ ca: pki.ca, cert, key }))
      writeFileSync(join(dir, name), pem);
    await using etcd = await startEtcd(
      [
        "--client-cert-auth",
        `--trusted-ca-file=${dir}/ca`,
        `--cert-file=${dir}/cert`,
        `--key-file=${dir}/key`,
      ],
      "https",
    );
    const env = {
      ETCD_ENDPOINTS: `https://127.0.0.1:${freePorts(1)}, https://${etcd.endpoint}`,
      CALICO_ETCD_CA_CERT_FILE: `${dir}/ca`,
    };
    await using secure = await openEtcd(
      datastoreSettings(env, { etcd_cert_file: `${dir}/cert`, etcd_key_file: `${dir}/key` }),
    );
    expect((await secure.registerNode("n1")).metadata.name).toBe("n1");
  },
);

test.skipIf(lacks("etcd", "etcdctl"))(
  "a user's watch continues after etcd has restarted and revoked its token",
  async () => {
    await using etcd = await startEtcdMembers(1);
    const ETCD_ENDPOINTS = etcd.endpoints.join();
    const etcdctl = async (line: string) =>
      expect(
        (
          await run(["etcdctl", "--endpoints", ETCD_ENDPOINTS, ...line.split(" ")], {
            env: { ...process.env, ...etcdctlEnv },
          })
        ).code,
      ).toBe(0);
    for (const line of [
      "user add root:root",
      "user add calico:secret",
      "role add calico",
      "role grant-permission calico --prefix readwrite /calico/",
      "user grant-role calico calico",
      "auth enable",
    ])
      await etcdctl(line);
    await using user = await openEtcd(
      datastoreSettings({ ETCD_ENDPOINTS, ETCD_USERNAME: "calico", ETCD_PASSWORD: "secret" }),
    );
    await using informer = new Informer(user.api, nodes);
    informer.start();
    await informer.synced;
    await etcdctl("--user root:root auth disable");
    await etcdctl("auth enable");
    await etcd.kill(0);
    etcd.start(0);
    await eventually(() =>
      etcdctl(
        `--user root:root put /calico/resources/v3/projectcalico.org/nodes/n1 {"kind":"Node","metadata":{}}`,
      ),
    );
    await until("the node", () => informer.lister.get("n1"));
  },
);

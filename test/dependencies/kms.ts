// A KMS v2 plugin, and what an API server must do with it.
import { expect } from "bun:test";
import { join } from "node:path";
import { aesGcm, type Cipher } from "../../src/apiserver/encryption/ciphers.ts";
import { KeyManagementService } from "../../src/rpc/gen/kms/v2_pb.ts";
import { createRpcServer, service } from "../../src/rpc/server.ts";
import { startEtcd } from "../../src/testing/etcd.ts";
import { reloadEnds, type Serve, type Server } from "./api-servers.ts";
import { Fixture, type Row, settles } from "./cases.ts";
import { Link } from "./link.ts";

export const SECRETS = "/api/v1/namespaces/default/secrets";

interface Responses {
  status?: { version?: string; healthz?: string; keyId?: string };
  encrypt?: { keyId?: string; ciphertext?: Uint8Array; annotations?: Record<string, Uint8Array> };
}

export interface Plugin {
  keyId: string;
  readonly link: Link;
  readonly provider: object;
}

/** @param responses overrides fields of the valid responses */
export async function startPlugin(
  fixture: Fixture,
  name: string,
  responses: Responses = {},
): Promise<Plugin> {
  const socket = join(fixture.dir, crypto.randomUUID().slice(0, 8));
  const link = new Link(socket, `${socket}.sock`);
  const plugin = {
    keyId: "key-1",
    link,
    provider: {
      kms: { apiVersion: "v2", name, endpoint: `unix://${link.address}`, timeout: "1s" },
    },
  };
  const cipher = (keyId: string): Cipher => aesGcm(Buffer.alloc(32, keyId));
  const context = Buffer.from(name);
  const kms = service(KeyManagementService, {
    status: () => ({ version: "v2", healthz: "ok", keyId: plugin.keyId, ...responses.status }),
    encrypt: ({ plaintext }) => ({
      ciphertext: cipher(plugin.keyId).seal(context, plaintext),
      keyId: plugin.keyId,
      ...responses.encrypt,
    }),
    decrypt: ({ ciphertext, keyId }) => ({ plaintext: cipher(keyId).open(context, ciphertext) }),
  });
  fixture.adopt(await createRpcServer({ services: [kms] }).listen({ unix: socket }), (listener) =>
    listener.close(),
  );
  await fixture.use(link).set("up");
  return plugin;
}

export const encryptionConfig = (providers: object[], resources = ["secrets"]): object => ({
  apiVersion: "apiserver.config.k8s.io/v1",
  kind: "EncryptionConfiguration",
  resources: [{ resources, providers }],
});

export const createSecret = async (server: Server, name: string): Promise<number> =>
  (await server.send({ method: "POST", path: SECRETS, body: { metadata: { name } } })).code;

export const codeOf = async (server: Server, path: string): Promise<number> =>
  (await server.send({ method: "GET", path })).code;

export const kmsRow = (serve: Serve): Row => ({
  absent: "health 500, get 500, list 500, create 500",
  works: "health 200, get 200, list 200, create key-1",
  down: "health 500, get 200, list 200, create key-1",
  rotated: "health 200, get 200, list 200, create key-2",
  async start(fixture) {
    const etcd = fixture.use(await startEtcd());
    const store = etcd.client();
    const plugin = await startPlugin(fixture, "vault");
    const encryption = fixture.file("encryption.json", encryptionConfig([plugin.provider]));
    {
      await using earlier = await serve(etcd, { encryption });
      await settles(
        "an earlier Secret",
        async () => String(await createSecret(earlier, "earlier")),
        "201",
      );
    }
    await plugin.link.set("down");
    const server = fixture.use(await serve(etcd, { encryption }));
    return {
      set: (state) => plugin.link.set(state).then(() => server.skip(20_000)),
      rotate() {
        plugin.keyId = "key-2";
        return server.skip(20_000);
      },
      async probe() {
        const health = await codeOf(server, "/healthz/kms-providers");
        expect((await server.send({ method: "GET", path: "/livez?verbose" })).text).not.toContain(
          "kms",
        );
        const list = await server.send({ method: "GET", path: `${SECRETS}?limit=500` });
        if (list.code === 200) expect(list.text).toContain("earlier");
        const name = `later-${crypto.randomUUID()}`;
        const created = await createSecret(server, name);
        const [stored] = (await store.range(Buffer.from(`/registry/secrets/default/${name}`))).kvs;
        const key = stored && /key-\d/.exec(Buffer.from(stored.value).toString("latin1"));
        return `health ${health}, get ${await codeOf(server, `${SECRETS}/earlier`)}, list ${list.code}, create ${key ?? created}`;
      },
    };
  },
});

const faulty: Readonly<Record<string, Responses>> = {
  "old-version": { status: { version: "v1beta1" } },
  unhealthy: { status: { healthz: "sealed" } },
  "no-key": { status: { keyId: "" } },
  "long-key": { status: { keyId: "k".repeat(1025) }, encrypt: { keyId: "k".repeat(1025) } },
  "other-key": { encrypt: { keyId: "other" } },
  "no-ciphertext": { encrypt: { ciphertext: Buffer.alloc(0) } },
  "long-ciphertext": { encrypt: { ciphertext: Buffer.alloc(1025) } },
  "annotation-name": { encrypt: { annotations: { version: Buffer.of(1) } } },
  "long-annotation": { encrypt: { annotations: { "kms.example.com": Buffer.alloc(32 * 1024) } } },
};

/**
 * Faulty plugins are unhealthy, unencrypted data needs `identity`, and a reload needs healthy
 * plugins.
 */
export async function checkKmsRules(serve: Serve): Promise<void> {
  await using fixture = new Fixture();
  const etcd = fixture.use(await startEtcd());
  const good = await startPlugin(fixture, "good", { status: { version: "v2beta1" } });
  const others = await Promise.all(
    Object.entries(faulty).map(([name, responses]) => startPlugin(fixture, name, responses)),
  );
  const configure = (...providers: object[]): string =>
    fixture.file("encryption.json", encryptionConfig(providers));
  const server = fixture.use(
    await serve(etcd, {
      encryption: configure(good.provider, ...others.map(({ provider }) => provider)),
    }),
  );
  const unhealthy = async (): Promise<string> =>
    String(
      (await server.send({ method: "GET", path: "/healthz/kms-providers" })).text.match(
        /(?<=Provider )[\w-]+/g,
      ),
    );
  await settles("health", unhealthy, Object.keys(faulty).join());

  const late = await startPlugin(fixture, "late");
  await late.link.set("down");
  configure(late.provider, good.provider, { identity: {} });
  await reloadEnds(server, "encryption", "failure");
  await settles("a write", async () => String(await createSecret(server, "a")), "201");

  const value = Buffer.from(
    JSON.stringify({
      apiVersion: "v1",
      kind: "Secret",
      metadata: { namespace: "default", name: "plain" },
    }),
  );
  await etcd
    .client()
    .txn([], [{ type: "put", key: Buffer.from("/registry/secrets/default/plain"), value }]);
  const reads = async (): Promise<string> =>
    `${await codeOf(server, `${SECRETS}/plain`)} ${await codeOf(server, `${SECRETS}?limit=500`)}`;
  await settles("without identity", reads, "500 500");
  await late.link.set("up");
  await reloadEnds(server, "encryption", "success");
  await settles("with identity", reads, "200 200");
}

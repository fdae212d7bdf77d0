// Compatibility with kube-apiserver's encryption, and key rotation.
import { afterEach, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { MemoryStore } from "../../store/memory.ts";
import { startApiServer, type TestApiServer } from "../../testing/api-server.ts";
import { eventually } from "../../testing/until.ts";
import { aesCbc, aesGcm, derivedGcm, secretbox } from "./ciphers.ts";
import { parseEncryptionConfig } from "./config.ts";
import { Encryption } from "./mod.ts";

const secret = Buffer.from("0123456789abcdef0123456789abcdef");
const place = Buffer.from("/registry/secrets/default/a");

test("upstream's ciphertexts decrypt, and authenticated ones only under their own etcd key", async () => {
  const rows = [
    [aesGcm, "Gv+7cmryRIHlYj4w+HRX/4kkJAblALiGU1g17ilPL5DPPSLz"],
    [aesCbc, "7MCKHXVmzE/chKghruiEoEs8EiRf9PO7o1cEbZ6FqzQ="],
    [await secretbox(), "O3WGlkSt3wCAkQrVBjqH02VaiSbxqNMBdMGMWM2doDQLVOiohHlLskyqb2HpbLS4"],
    [
      derivedGcm,
      "vaG3WwPB85Y+AXv9ttHnZPYZk5gkFV8/TV0imMC3kx55bi749wNi2avAqrCutBbUUTMvffnMR8CPRuV37nTDMXMftXU=",
    ],
  ] as const;
  for (const [make, sealed] of rows)
    expect(Buffer.from(make(secret).open(place, Buffer.from(sealed, "base64"))).toString()).toBe(
      "a secret",
    );
  const elsewhere = () =>
    aesGcm(secret).open(
      Buffer.from("/registry/secrets/default/b"),
      Buffer.from(rows[0][1], "base64"),
    );
  expect(elsewhere).toThrow();
});

const config = (resources: object[]) =>
  JSON.stringify({
    kind: "EncryptionConfiguration",
    apiVersion: "apiserver.config.k8s.io/v1",
    resources,
  });
const keys = (...names: string[]) => ({
  keys: names.map((name) => ({ name, secret: Buffer.alloc(32, name).toString("base64") })),
});

test("an invalid configuration is rejected with the reason", () => {
  const identity = [{ identity: {} }];
  const rows: [resources: object[], why: string][] = [
    [[], "resources: Required value: at least one resources is required"],
    [
      [{ resources: ["*"], providers: identity }],
      "use '*.' to encrypt all the resources from core API group",
    ],
    [[{ resources: ["secrets", "*."], providers: identity }], "they will be masked"],
    [
      [
        { resources: ["*.*"], providers: identity },
        { resources: ["secrets"], providers: identity },
      ],
      'resource "secrets" is masked by earlier rule "*.*"',
    ],
    [[{ resources: ["a.events.k8s.io"], providers: identity }], "Use 'events' instead"],
    [
      [
        {
          resources: ["secrets"],
          providers: [{ aesgcm: { keys: [{ name: "a", secret: "YQ==" }] } }],
        },
      ],
      "got 1, expected one of [16 24 32]",
    ],
    [
      [{ resources: ["secrets"], providers: [{ aesgcm: keys("a"), identity: {} }] }],
      "more than one provider specified",
    ],
    [[{ resources: ["secrets"], provider: identity }], 'unknown field "resources[0].provider"'],
    [
      [
        {
          resources: ["secrets"],
          providers: [{ kms: { apiVersion: "v2", name: "a", endpoint: "http://a" } }],
        },
      ],
      "only unix is supported",
    ],
  ];
  for (const [resources, why] of rows)
    expect(() => parseEncryptionConfig(config(resources))).toThrow(why);
});

const undo: (() => unknown)[] = [];
afterEach(async () => {
  for (const f of undo.splice(0).reverse()) await f();
});

function file(): { path: string; write(resources: object[]): void } {
  const dir = mkdtempSync(join(tmpdir(), "kubun-encryption-"));
  undo.push(() => rmSync(dir, { recursive: true, force: true }));
  const path = join(dir, "config.json");
  return { path, write: (resources) => writeFileSync(path, config(resources)) };
}

async function serve(store: MemoryStore, path?: string): Promise<TestApiServer> {
  const encryption = path ? await Encryption.open({ path, reload: true, interval: 5 }) : undefined;
  const s = await startApiServer({ store, encryption });
  undo.push(() => s[Symbol.asyncDispose]());
  return s;
}

const stored = async (store: MemoryStore, path: string) => {
  const [kv] = (await store.range(Buffer.from(`/registry/${path}`))).kvs;
  return Buffer.from(kv!.value).toString("latin1");
};
const SECRETS = "/api/v1/namespaces/default/secrets";

test("Secrets are stored encrypted, read with an old key, and rewritten with the new one", async () => {
  const store = new MemoryStore();
  const plain = await serve(store);
  await plain.call("POST", SECRETS, { metadata: { name: "old" }, data: { a: "b2xk" } });
  const f = file();
  f.write([
    { resources: ["secrets", "*.apps"], providers: [{ aesgcm: keys("one") }, { identity: {} }] },
  ]);
  const s = await serve(store, f.path);
  await s.call("POST", SECRETS, { metadata: { name: "new" }, data: { a: "bmV3" } });
  expect(await stored(store, "secrets/default/new")).toStartWith("k8s:enc:aesgcm:v1:one:");
  expect(await stored(store, "secrets/default/old")).toStartWith("{");
  expect(await stored(store, "namespaces/default")).toStartWith("{");
  const all = async () =>
    (await s.call("GET", SECRETS)).body.items.map((i: { data: object }) => i.data);
  expect(await all()).toEqual([{ a: "bmV3" }, { a: "b2xk" }]);
  // A no-op update re-encrypts with the current key.
  const again = async (name: string) =>
    s.call("PUT", `${SECRETS}/${name}`, (await s.call("GET", `${SECRETS}/${name}`)).body);
  await again("old");
  expect(await stored(store, "secrets/default/old")).toStartWith("k8s:enc:aesgcm:v1:one:");
  f.write([
    { resources: ["secrets"], providers: [{ aescbc: keys("two") }, { aesgcm: keys("one") }] },
  ]);
  await eventually(async () => {
    await again("old");
    expect(await stored(store, "secrets/default/old")).toStartWith("k8s:enc:aescbc:v1:two:");
  });
  expect((await s.call("GET", `${SECRETS}/new`)).body.data).toEqual({ a: "bmV3" });
  // A server without the keys must not report the Secrets as deleted.
  expect((await plain.call("GET", `${SECRETS}/new`)).code).toBe(500);
  expect((await plain.call("GET", SECRETS)).body).toMatchObject({
    code: 500,
    message: expect.stringContaining("secrets/default/new"),
  });
  expect((await plain.call("GET", "/api/v1/namespaces/other/secrets")).code).toBe(200);
});

test("with identity as the first provider, encrypted secrets are read and written again in plain text", async () => {
  const store = new MemoryStore();
  const f = file();
  const providers = [{ aesgcm: keys("one") }, { identity: {} }];
  f.write([{ resources: ["secrets"], providers }]);
  await (await serve(store, f.path)).call("POST", SECRETS, {
    metadata: { name: "a" },
    data: { a: "YQ==" },
  });
  f.write([{ resources: ["secrets"], providers: providers.toReversed() }]);
  const s = await serve(store, f.path);
  const { body } = await s.call("GET", `${SECRETS}/a`);
  expect(body.data).toEqual({ a: "YQ==" });
  await s.call("PUT", `${SECRETS}/a`, body);
  expect(await stored(store, "secrets/default/a")).toStartWith("{");
});

test("concurrent writes are charged to encrypted quotas", async () => {
  const f = file();
  f.write([{ resources: ["*.*"], providers: [{ aesgcm: keys("one") }] }]);
  const store = new MemoryStore();
  const s = await serve(store, f.path);
  const quotas = "/api/v1/namespaces/default/resourcequotas";
  const created = await s.call("POST", quotas, {
    metadata: { name: "q" },
    spec: { hard: { configmaps: "5" } },
  });
  await s.call("PUT", `${quotas}/q/status`, {
    ...created.body,
    status: { hard: { configmaps: "5" }, used: { configmaps: "0" } },
  });
  const codes = await Promise.all(
    Array.from(
      { length: 8 },
      async (_, i) =>
        (
          await s.call("POST", "/api/v1/namespaces/default/configmaps", {
            metadata: { name: `m${i}` },
          })
        ).code,
    ),
  );
  expect(codes.toSorted()).toEqual([201, 201, 201, 201, 201, 403, 403, 403]);
  const accepted = `configmaps/default/m${codes.indexOf(201)}`;
  expect(await stored(store, accepted)).toStartWith("k8s:enc:aesgcm:");
});

test("closing stops the reloads, even during a poll", async () => {
  const f = file();
  f.write([{ resources: ["secrets"], providers: [{ identity: {} }] }]);
  const encryption = await Encryption.open({ path: f.path, reload: true, interval: 0 });
  rmSync(f.path);
  // Timers with equal delays fire in order, so this one fires just after the poll starts.
  await new Promise<void>((resolve) => setTimeout(() => resolve(encryption.close()), 0));
  await Bun.sleep(50);
  expect(encryption.metrics()).not.toMatch(/"failure"\} ([2-9]|\d\d)/);
});

test("keys of the same name are tried in turn, and a malformed KMS envelope fails only its own reads", async () => {
  const store = new MemoryStore();
  const f = file();
  f.write([{ resources: ["secrets"], providers: [{ aesgcm: keys("one") }] }]);
  await (await serve(store, f.path)).call("POST", SECRETS, { metadata: { name: "a" } });
  await store.txn(
    [],
    [
      {
        type: "put",
        key: Buffer.from("/registry/secrets/other/a"),
        value: Buffer.from("k8s:enc:kms:v2:a:zz"),
      },
    ],
  );
  const sameName = { keys: [{ name: "one", secret: secret.toString("base64") }] };
  const kms = { apiVersion: "v2", name: "a", endpoint: `unix://${f.path}.sock` };
  f.write([
    { resources: ["secrets"], providers: [{ aesgcm: sameName }, { aesgcm: keys("one") }, { kms }] },
  ]);
  const s = await serve(store, f.path);
  expect((await s.call("GET", SECRETS)).body.items).toHaveLength(1);
  expect((await s.call("GET", "/api/v1/secrets")).code).toBe(500);
});

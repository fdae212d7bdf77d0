import { expect, test } from "bun:test";
import { aesGcm } from "./ciphers.ts";
import { type Provider, parseGroupResource, type ResourceRule } from "./config.ts";
import {
  buildTransformers,
  MissingProviderError,
  type PrefixTransformer,
  transformersFor,
} from "./providers.ts";

const place = Buffer.from("/registry/secrets/default/a");
const plain = Buffer.from("{}");
const text = (bytes: Uint8Array) => Buffer.from(bytes).toString("latin1");

const key = (name: string, fill = name) => ({
  keys: [{ name, secret: Buffer.alloc(32, fill).toString("base64") }],
});
const identity = { identity: {} };
const kms = { kms: { apiVersion: "v2", name: "p", endpoint: "" } };
const KMS_PREFIX = "k8s:enc:kms:v2:p:";

/** Its values name their key, of which "new" is the current one. */
const plugin: PrefixTransformer = {
  prefix: KMS_PREFIX,
  cipher: aesGcm(Buffer.alloc(32)),
  fetchKey(sealed) {
    if (sealed.length === 0) throw new Error("malformed");
    return text(sealed) === "old" ? Promise.resolve() : undefined;
  },
  isCurrent: (sealed) => text(sealed) === "new",
};

async function rulesOf(...resources: ResourceRule[]) {
  const rules = await buildTransformers({ resources }, async () => plugin);
  return (resource?: string) =>
    transformersFor(rules, resource === undefined ? undefined : parseGroupResource(resource));
}

const using = async (...providers: Provider[]) =>
  (await rulesOf({ resources: ["secrets"], providers }))("secrets");

test.each(["aesgcm", "aescbc", "secretbox"])(
  "%s writes under upstream's prefix, and still reads when it is no longer first",
  async (name) => {
    const sealed = (await using({ [name]: key("a") }, identity)).seal(place, plain);
    expect(text(sealed)).toStartWith(`k8s:enc:${name}:v1:a:`);
    const later = await using(identity, { [name]: key("b") }, { [name]: key("a") });
    expect(text(later.open(place, sealed))).toBe("{}");
  },
);

test("a resource gets its most specific rule, and is not encrypted without one", async () => {
  const rule = (resource: string, name: string) => ({
    resources: [resource],
    providers: [{ aesgcm: key(name) }],
  });
  const specific = [rule("deployments.apps", "exact"), rule("*.apps", "group")];
  const keysOf = async (...rules: ResourceRule[]) => {
    const find = await rulesOf(...rules);
    return ["deployments.apps", "daemonsets.apps", "secrets", undefined].map(
      (resource) => text(find(resource).seal(place, plain)).split(":")[4],
    );
  };
  expect(await keysOf(...specific)).toEqual(["exact", "group", undefined, undefined]);
  expect(await keysOf(...specific, rule("*.*", "all"))).toEqual([
    "exact",
    "group",
    "all",
    undefined,
  ]);
});

test("of two rules for a resource, the first encrypts and both decrypt", async () => {
  const find = await rulesOf(
    { resources: ["secrets"], providers: [{ aesgcm: key("a") }] },
    { resources: ["secrets"], providers: [identity] },
  );
  expect(text(find("secrets").seal(place, plain))).toStartWith("k8s:enc:aesgcm:v1:a:");
  expect(find("secrets").open(place, plain)).toEqual(plain);
});

test("a value that can't be read tells a missing provider from a wrong key", async () => {
  const transformers = await using({ aesgcm: key("a") });
  const sealedBy = async (provider: Provider) => (await using(provider)).seal(place, plain);
  const [otherName, otherSecret] = await Promise.all(
    [key("b"), key("a", "b")].map((aesgcm) => sealedBy({ aesgcm })),
  );
  expect(() => transformers.open(place, plain)).toThrow("lacks the provider identity");
  expect(() => transformers.open(place, otherName!)).toThrow("lacks its key");
  expect(() => transformers.open(place, otherName!)).toThrow(MissingProviderError);
  expect(() => transformers.open(place, otherSecret!)).toThrow("message authentication failed");
});

test("only a value of the first key is current, even if another key has the same name", async () => {
  const providers = [key("a"), key("a", "other"), key("b")].map((aesgcm) => ({ aesgcm }));
  const transformers = await using(...providers);
  const writers = await Promise.all([...providers, identity].map((provider) => using(provider)));
  expect(writers.map((w) => transformers.isCurrent(place, w.seal(place, plain)))).toEqual([
    true,
    false,
    false,
    false,
  ]);
});

test("a KMS plugin decides which of its values are current, and which need a key", async () => {
  const transformers = await using(kms, identity);
  const [old, current, malformed] = ["old", "new", ""].map((id) => Buffer.from(KMS_PREFIX + id));
  expect([old!, current!].map((v) => transformers.isCurrent(place, v))).toEqual([false, true]);
  expect([old!, current!, malformed!, plain].map((v) => transformers.fetchKey(v))).toEqual([
    expect.any(Promise),
    undefined,
    undefined,
    undefined,
  ]);
});

test("the first provider decides whether a resource is encrypted, and any whether it needs KMS", async () => {
  const lists = [
    [identity, kms],
    [{ aesgcm: key("a") }, identity],
  ];
  const all = await Promise.all(lists.map((providers) => using(...providers)));
  expect(all.map(({ encrypts, usesKms }) => ({ encrypts, usesKms }))).toEqual([
    { encrypts: false, usesKms: true },
    { encrypts: true, usesKms: false },
  ]);
});

test("a key whose name is not ASCII decrypts what it has encrypted", async () => {
  const resources = [{ resources: ["secrets"], providers: [{ aesgcm: key("clé") }] }];
  const rules = await buildTransformers({ resources }, async () => plugin);
  const transformers = transformersFor(rules, parseGroupResource("secrets"));
  const sealed = transformers.seal(place, plain);
  expect(Buffer.from(sealed).toString()).toStartWith("k8s:enc:aesgcm:v1:clé:");
  expect(text(transformers.open(place, sealed))).toBe("{}");
});

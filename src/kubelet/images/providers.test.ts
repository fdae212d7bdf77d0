import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { readText } from "../../platform/files.ts";
import { readProviders } from "./provider-config.ts";
import { CredentialProviders } from "./providers.ts";

const root = mkdtempSync(join(tmpdir(), "kubun-providers-"));
afterAll(() => rmSync(root, { recursive: true, force: true }));

const API_VERSION = "credentialprovider.kubelet.k8s.io/v1";

/**
 * A plugin that responds with its argument and logs requests to a file named in its environment.
 */
function provider(answer: object, written: object = {}) {
  const dir = mkdtempSync(join(root, "p"));
  const notes = join(dir, "asked");
  writeFileSync(join(dir, "cloud"), '#!/bin/sh\ncat >> "$NOTES"\necho "$1"\n', { mode: 0o755 });
  const auth = {
    "*.reg.test": { username: "me", password: "any" },
    "eu.reg.test/team": { username: "me", password: "team" },
  };
  const args = [
    JSON.stringify({
      kind: "CredentialProviderResponse",
      apiVersion: API_VERSION,
      cacheKeyType: "Image",
      auth,
      ...answer,
    }),
  ];
  const env = [{ name: "NOTES", value: notes }];
  const one = {
    name: "cloud",
    apiVersion: API_VERSION,
    matchImages: ["*.reg.test"],
    defaultCacheDuration: "1m",
    args,
    env,
    ...written,
  };
  writeFileSync(
    join(dir, "config.yaml"),
    `kind: CredentialProviderConfig\nproviders:\n- ${JSON.stringify(one)}\n`,
  );
  const providers = new CredentialProviders(readProviders(dir, dir));
  return {
    passwords: async (image: string, now = 0) =>
      (await providers.credentialsFor(image, now)).map((c) => c.auth.password),
    asked: () =>
      (readText(notes) ?? "")
        .split("\n")
        .flatMap((line) => (line ? [JSON.parse(line) as unknown] : [])),
  };
}

test("a provider is called only for its own images, and the most specific match comes first", async () => {
  const { passwords, asked } = provider({});
  expect(await passwords("other.test/app:1")).toEqual([]);
  expect(await passwords("eu.reg.test/team/app:1")).toEqual(["team", "any"]);
  expect(asked()).toEqual([
    { kind: "CredentialProviderRequest", apiVersion: API_VERSION, image: "eu.reg.test/team/app" },
  ]);
});

test.each([
  [{ cacheKeyType: "Image" }, 4],
  [{ cacheKeyType: "Registry" }, 3],
  [{ cacheKeyType: "Global" }, 2],
  [{ cacheKeyType: "Global", cacheDuration: "1h" }, 1],
  [{ cacheKeyType: "Global", cacheDuration: "0s" }, 5],
])("a response with %j causes %d calls", async (answer, times) => {
  const { passwords, asked } = provider(answer);
  for (const image of ["eu.reg.test/a:1", "eu.reg.test/a:2", "eu.reg.test/b:1", "us.reg.test/a:1"])
    await passwords(image);
  await passwords("eu.reg.test/a:1", 61_000);
  expect(asked()).toHaveLength(times);
});

test("pulls of one image that start together share a call", async () => {
  const { passwords, asked } = provider({ cacheDuration: "0s" });
  const all = await Promise.all([1, 2, 3].map((tag) => passwords(`eu.reg.test/a:${tag}`)));
  expect([all.flat(), asked().length]).toEqual([["any", "any", "any"], 1]);
});

test("null in a response is the same as absent", async () => {
  const auth = { "*.reg.test": { username: null, password: "any" } };
  const { passwords } = provider({ cacheDuration: null, auth });
  expect(await passwords("eu.reg.test/a:1")).toEqual(["any"]);
});

test("an invalid response gives no credentials", async () => {
  for (const { passwords } of [
    provider({ apiVersion: "v0" }),
    provider({ cacheKeyType: "Pod" }),
    provider({}, { args: ["{"] }),
    provider({}, { args: ["null"] }),
    provider({ cacheDuration: 60 }),
    provider({ auth: undefined, Auth: { "*.reg.test": { username: "me", password: "any" } } }),
  ])
    expect(await passwords("eu.reg.test/a:1")).toEqual([]);
});

test.each([
  [{ name: "../cloud" }, "name must be the name of a file"],
  [{ name: "absent" }, "no such file"],
  [{ matchImages: [] }, "at least 1 item in matchImages"],
  [{ matchImage: ["a"] }, 'unknown field "matchImage"'],
  [{ tokenAttributes: {} }, "tokenAttributes are not supported"],
])("a provider with %j is refused", (written, why) => {
  expect(() => provider({}, written)).toThrow(new RegExp(`config.yaml: .*${why}`));
});

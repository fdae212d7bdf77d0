import { afterAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { authOf, nodeCredentials } from "./credentials.ts";
import { dockerConfigFiles, parseRegistries } from "./docker-config.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-docker-config-"));
afterAll(() => rmSync(dir, { recursive: true }));

const parse = (entry: unknown) =>
  parseRegistries(JSON.stringify({ Auths: { "r.io": entry } }), "config.json")["r.io"]!;

test.each<[string, object]>([
  ["auth beside empty fields", { username: "", password: "", auth: btoa("me:pw") }],
  ["auth beside other values", { username: "other", password: "other", auth: btoa("me:pw") }],
  ["auth without padding", { auth: btoa("me:pw").replaceAll("=", "") }],
  ["auth with line breaks", { auth: "bWU6\ncHc=\n" }],
  ["fields in another case", { Username: "me", PASSWORD: "pw", auth: null }],
])("a login is read from %s", (_, entry) =>
  expect(authOf(parse(entry))).toMatchObject({ username: "me", password: "pw" }),
);

test.each<[unknown, string]>([
  [{ auth: btoa("secret") }, "unable to parse auth field"],
  [{ auth: "me:secret" }, "unable to parse auth field"],
  [
    { password: 1 },
    "cannot unmarshal number into Go struct field DockerConfigEntry.auths.password of type string",
  ],
  ["secret", "cannot unmarshal string into Go struct field DockerConfigJSON.auths"],
])("the entry %j is rejected", (entry, message) => expect(() => parse(entry)).toThrow(message));

test("a node uses the first valid file, and a home directory only if it is given one", async () => {
  const [root, home] = [join(dir, "kubelet"), join(dir, "home")];
  for (const path of [root, join(home, ".docker")]) mkdirSync(path, { recursive: true });
  const logins = (username: string) => ({ "r.io": { username } });
  const users = async (files: string[]) =>
    (await nodeCredentials(files).credentialsFor("r.io/app")).map(({ auth }) => auth.username);
  writeFileSync(join(home, ".docker/config.json"), JSON.stringify({ auths: logins("home") }));
  expect(await users(dockerConfigFiles(root))).toEqual([]);
  writeFileSync(join(root, ".dockercfg"), JSON.stringify(logins("legacy")));
  writeFileSync(join(root, "config.json"), "{");
  expect([
    await users(dockerConfigFiles(root)),
    await users(dockerConfigFiles(root, home)),
  ]).toEqual([["legacy"], ["home"]]);
  writeFileSync(join(root, "config.json"), JSON.stringify({ auths: logins("kubelet") }));
  expect(await users(dockerConfigFiles(root, home))).toEqual(["kubelet"]);
});

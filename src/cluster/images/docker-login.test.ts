import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { dockerLogin } from "./docker-login.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-login-"));
afterAll(() => rmSync(dir, { recursive: true }));

const HELPER = `#!/bin/sh
test "$1" = get || exit 2
case $(cat) in
  https://index.docker.io/v1/) echo '{"Username": "hub", "Secret": "pw"}' ;;
  token.test) echo '{"Username": "<token>", "Secret": "refresh"}' ;;
  spelled.test) echo '{"ServerURL": null, "username": "me", "SECRET": "pw"}' ;;
  number.test) echo '{"Username": "me", "Secret": 1234}' ;;
  locked.test) echo the keyring is locked; exit 1 ;;
  *) echo credentials not found in native keychain; exit 1 ;;
esac`;
writeFileSync(join(dir, "docker-credential-test"), HELPER, { mode: 0o755 });

function login(image: string, config: object, env: NodeJS.ProcessEnv = {}) {
  writeFileSync(join(dir, "config.json"), JSON.stringify(config));
  return dockerLogin(image, { ...env, DOCKER_CONFIG: dir, PATH: `${dir}:${process.env.PATH}` });
}

test("a login in config.json is found by its host", async () => {
  const auths = { "https://r.test/v1/": { auth: btoa("me:pw") }, "empty.test": {} };
  expect(await login("r.test/app", { auths })).toMatchObject({ username: "me", password: "pw" });
  for (const image of ["r.test:5000/app", "empty.test/app", "app"])
    expect(await login(image, { auths })).toBeUndefined();
});

test("a credential helper gives a password, an identity token or nothing", async () => {
  expect(await login("app", { credsStore: "test" })).toMatchObject({
    username: "hub",
    password: "pw",
  });
  const config = { credsStore: "absent", credHelpers: { "token.test": "test" } };
  expect(await login("token.test/app", config)).toMatchObject({
    username: "",
    identityToken: "refresh",
  });
  expect(await login("other.test/app", { credsStore: "test" })).toBeUndefined();
});

test("a helper that fails or is missing is named", async () => {
  await expect(login("locked.test/app", { credsStore: "test" })).rejects.toThrow(
    "docker-credential-test failed: the keyring is locked",
  );
  await expect(login("app", { credsStore: "absent" })).rejects.toThrow("docker-credential-absent");
});

test("a helper's reply is read as Go reads it", async () => {
  const config = { credsStore: "test", auths: null };
  expect(await login("spelled.test/app", config)).toMatchObject({ username: "me", password: "pw" });
  await expect(login("number.test/app", config)).rejects.toThrow(
    "cannot unmarshal number into Go struct field Credentials.Secret of type string",
  );
});

test("DOCKER_AUTH_CONFIG comes before config.json and its helpers, unless it is invalid", async () => {
  const auth = btoa("ci:token");
  const config = {
    credHelpers: { "https://index.docker.io/v1/": "test" },
    auths: { "r.test": { auth: btoa("me:pw") } },
  };
  const userOf = async (image: string, variable: unknown) =>
    (await login(image, config, { DOCKER_AUTH_CONFIG: JSON.stringify(variable) }))?.username;
  expect(await userOf("r.test/app", { auths: { "r.test": { auth } } })).toBe("ci");
  expect(await userOf("app", { auths: { "https://index.docker.io/v1/": { auth } } })).toBe("ci");
  expect(await userOf("app", { auths: { "r.test": { auth } } })).toBe("hub");
  for (const invalid of [
    "text",
    { auths: { "r.test": { auth } }, credsStore: "test" },
    { auths: { "r.test": { auth }, "other.test": {} } },
  ])
    expect(await userOf("r.test/app", invalid)).toBe("me");
});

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
  locked.test) echo the keyring is locked; exit 1 ;;
  *) echo credentials not found in native keychain; exit 1 ;;
esac`;
writeFileSync(join(dir, "docker-credential-test"), HELPER, { mode: 0o755 });

function login(image: string, config: object) {
  writeFileSync(join(dir, "config.json"), JSON.stringify(config));
  return dockerLogin(image, { DOCKER_CONFIG: dir, PATH: `${dir}:${process.env.PATH}` });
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

import { expect, test } from "bun:test";
import { generateKeyPairSync, sign } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ExternalJWTSigner } from "../../rpc/gen/externaljwt/v1_pb.ts";
import { service } from "../../rpc/model/service.ts";
import { createRpcServer } from "../../rpc/server.ts";
import { startApiServer } from "../../testing/api-server.ts";
import { ExternalSigner } from "./external-signer.ts";

const keyOf = (id: string, isExcluded = false) => ({
  id,
  isExcluded,
  ...generateKeyPairSync("ec", { namedCurve: "P-256" }),
});

test("tokens are signed by an external signer, and verified by the keys that it has now", async () => {
  await using cleanup = new AsyncDisposableStack();
  const dir = cleanup.adopt(mkdtempSync(join(tmpdir(), "kubun-signer-")), (path) =>
    rmSync(path, { recursive: true }),
  );
  // The first key signs.
  let keys = [keyOf("one")];
  let outage: (() => Promise<object>) | undefined;
  const impl = service(ExternalJWTSigner, {
    metadata: () => ({ maxTokenExpirationSeconds: 1200n }),
    fetchKeys: async () => ({
      ...(await outage?.()),
      refreshHintSeconds: 60n,
      keys: keys.map(({ id, publicKey, isExcluded }) => ({
        keyId: id,
        key: publicKey.export({ type: "spki", format: "der" }),
        excludeFromOidcDiscovery: isExcluded,
      })),
    }),
    sign({ claims }) {
      const { id: kid, privateKey: key } = keys[0]!;
      const header = Buffer.from(JSON.stringify({ alg: "ES256", kid, typ: "JWT" })).toString(
        "base64url",
      );
      return {
        header,
        signature: sign("sha256", Buffer.from(`${header}.${claims}`), {
          key,
          dsaEncoding: "ieee-p1363",
        }).toString("base64url"),
      };
    },
  });
  const socket = join(dir, "signer.sock");
  cleanup.adopt(await createRpcServer({ services: [impl] }).listen({ unix: socket }), (listener) =>
    listener.close(),
  );
  let now = 0;
  const signer = cleanup.adopt(await ExternalSigner.open(socket, () => now), (opened) =>
    opened.close(),
  );
  await using s = await startApiServer({
    serviceAccount: { issuer: "https://issuer.example.com", publicKeysPem: [], signer },
  });
  const accounts = "/api/v1/namespaces/default/serviceaccounts";
  await s.call("POST", accounts, { metadata: { name: "app" } });
  const issue = () => s.call("POST", `${accounts}/app/token`, { spec: {} });
  const userOf = async (token: string) =>
    (await s.call("POST", "/apis/authentication.k8s.io/v1/tokenreviews", { spec: { token } })).body
      .status.user?.username;
  const published = async () =>
    (await s.call("GET", "/openid/v1/jwks")).body.keys.map(({ kid }: { kid: string }) => kid);

  const first = await issue();
  expect([first.body.spec.expirationSeconds, first.headers.get("warning")]).toEqual([
    1200,
    expect.stringContaining("shortened to 1200 seconds"),
  ]);
  const { token } = first.body.status;
  expect(await userOf(token)).toBe("system:serviceaccount:default:app");
  expect(await userOf(`${token.slice(0, -4)}AAAA`)).toBeUndefined();

  keys = [keyOf("two"), { ...keys[0]!, isExcluded: true }];
  expect(await userOf((await issue()).body.status.token)).toBeDefined();
  expect([await published(), await userOf(token)]).toEqual([
    ["two"],
    "system:serviceaccount:default:app",
  ]);

  keys.reverse();
  expect((await issue()).body.message).toContain("is excluded from OIDC discovery docs");

  keys.shift();
  now += 60_000;
  expect(await userOf(token)).toBeUndefined();

  // Verifiers must not cache the keys beyond the signer's refresh hint.
  now += 15_000;
  const { headers } = await s.call("GET", "/openid/v1/jwks");
  expect(headers.get("cache-control")).toBe("public, max-age=45");

  // Once a fetch has failed, a known key does not wait for the next.
  outage = () => Promise.reject(new Error("down"));
  now += 60_000;
  expect(await signer.keys("two")).toHaveLength(1);
  const recovery = Promise.withResolvers<object>();
  outage = () => recovery.promise;
  keys = [keyOf("three")];
  now += 60_000;
  const during = signer.keys("two");
  recovery.resolve({});
  expect(await during).toHaveLength(1);
  expect(await signer.keys("three")).toHaveLength(1);
});

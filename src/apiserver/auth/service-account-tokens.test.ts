import { expect, test } from "bun:test";
import { decodeJwt, decodeProtectedHeader, SignJWT } from "jose";
import { generateEcKeys, privatePem, publicPem } from "../../platform/crypto/certificate.ts";
import { ServiceAccountTokens } from "./service-account-tokens.ts";

test("a token without a kid, as earlier releases signed it, is still valid", async () => {
  const { privateKey, publicKey } = generateEcKeys();
  const account = { namespace: "default", name: "robot", uid: "1" };
  const find = () => ({ metadata: account });
  const tokens = new ServiceAccountTokens({
    issuer: "https://issuer.test",
    signingKeyPem: privatePem(privateKey),
    publicKeysPem: [generateEcKeys().publicKey, publicKey].map(publicPem),
    lookup: { serviceAccount: find, pod: find, secret: find, node: find },
  });
  const { token } = await tokens.create(account, { audiences: [] });
  expect(decodeProtectedHeader(token).kid).toMatch(/^[\w-]{43}$/);
  const old = await new SignJWT(decodeJwt(token))
    .setProtectedHeader({ alg: "ES256" })
    .sign(privateKey);
  expect((await tokens.verify(old))?.name).toBe("system:serviceaccount:default:robot");
});

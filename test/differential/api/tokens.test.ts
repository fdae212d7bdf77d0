// Compares what other programs verify: tokens' headers and claims, the discovery document and the
// JWKS. Both servers have the same key.
//
// @peers upstream
import { expect, test } from "bun:test";
import { decodeJwt, decodeProtectedHeader } from "jose";
import type { Endpoint } from "../../../src/apiserver/testing/contract.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { upstreamProgram } from "../setup.ts";
import { startServers } from "./servers.ts";

const DEFAULT = "/api/v1/namespaces/default";
const UID = /[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}/g;
const metadata = { name: "a" };
const boundTo = (kind: string) => ({ boundObjectRef: { apiVersion: "v1", kind, name: "a" } });

const requests = [
  {},
  { audiences: ["vault", "other"], expirationSeconds: 600 },
  { expirationSeconds: 3607 },
  boundTo("Secret"),
  boundTo("Node"),
  boundTo("Pod"),
  { ...boundTo("Pod"), expirationSeconds: 3607 },
  { ...boundTo("Pod"), expirationSeconds: 3607, audiences: ["vault"] },
];

async function observe({ server, ca, admin }: Endpoint): Promise<unknown> {
  const call = async (path: string, body?: object) => {
    const response = await fetch(server + path, {
      method: body ? "POST" : "GET",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(body),
      tls: { ca, ...admin },
    });
    expect([path, response.ok]).toEqual([path, true]);
    const headers = ["content-type", "cache-control"].map((name) => response.headers.get(name));
    return { headers, body: JSON.parse(await response.text()) };
  };
  for (const path of ["/api/v1/nodes", `${DEFAULT}/serviceaccounts`, `${DEFAULT}/secrets`])
    await call(path, { metadata });
  const containers = [{ name: "a", image: "a" }];
  await call(`${DEFAULT}/pods`, {
    metadata,
    spec: { serviceAccountName: "a", nodeName: "a", containers },
  });

  const seen: unknown[] = [
    await call("/.well-known/openid-configuration"),
    await call("/openid/v1/jwks"),
  ];
  for (const spec of requests) {
    const { status } = (await call(`${DEFAULT}/serviceaccounts/a/token`, { spec })).body;
    const claims = decodeJwt(status.token);
    const expiry = Date.parse(status.expirationTimestamp) / 1000;
    // Upstream reads the clock again for the status.
    const minutes = Math.round((expiry - claims.iat!) / 60);
    const relative = JSON.stringify(claims, (_, v) =>
      typeof v === "number" ? v - claims.iat! : v,
    );
    seen.push({
      spec,
      minutes,
      header: decodeProtectedHeader(status.token),
      claims: JSON.parse(relative),
    });
  }
  return JSON.parse(
    JSON.stringify(seen)
      .replace(UID, "UID")
      .replace(`:${new URL(server).port}/`, ":PORT/"),
  );
}

test.skipIf(lacks(upstreamProgram("kube-apiserver"), "etcd"))(
  "service account tokens and their published keys are upstream's",
  async () => {
    await using servers = await startServers();
    expect(await observe(servers.ours)).toEqual(await observe(servers.upstream));
  },
);

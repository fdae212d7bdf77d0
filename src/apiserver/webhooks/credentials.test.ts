import { expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Pki } from "../../cluster/credentials/pki.ts";
import { HttpClient } from "../../platform/http/client.ts";
import { callWebhook, type ServiceResolverSource } from "./client.ts";
import { readWebhookCredentials, userNamesFor } from "./credentials.ts";

test("a user without a port applies only to port 443, after the users with it", () => {
  expect(userNamesFor(new URL("https://a.b.svc:443/x"))).toEqual([
    ...["a.b.svc:443", "*.b.svc:443", "*.svc:443"],
    ...["a.b.svc", "*.b.svc", "*.svc", "*"],
  ]);
  expect(userNamesFor(new URL("https://a.b:8443"))).toEqual(["a.b:8443", "*.b:8443", "*"]);
});

test("a webhook gets the client certificate of its user in kubeConfigFile", async () => {
  const dir = mkdtempSync(join(tmpdir(), "kubun-webhook-credentials-"));
  using cleanup = new DisposableStack();
  cleanup.defer(() => rmSync(dir, { recursive: true, force: true }));
  const pki = Pki.open(dir);
  const serving = pki.leaf({ name: "hook", commonName: "hook", hosts: ["127.0.0.1"] });
  pki.leaf({ name: "client", commonName: "client" });
  await using server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    tls: { ...serving, ca: pki.ca.cert, requestCert: true, rejectUnauthorized: true },
    fetch: () => new Response("admitted"),
  });
  const user = { "client-certificate": "client.crt", "client-key": "client.key" };
  const file = join(dir, "kubeconfig");
  writeFileSync(file, JSON.stringify({ users: [{ name: `127.0.0.1:${server.port}`, user }] }));
  const credentials = await readWebhookCredentials(file);
  const address = { url: `https://127.0.0.1:${server.port}`, caBundle: btoa(pki.ca.cert) };
  const noServices = { ...({} as ServiceResolverSource), webhookClient: new HttpClient() };
  expect(await callWebhook(noServices, address, {}, 30, credentials)).toBe("admitted");
  await expect(callWebhook(noServices, address, {}, 30)).rejects.toThrow("Post");
  expect(credentials(new URL("https://127.0.0.1"))).toBeUndefined();
});

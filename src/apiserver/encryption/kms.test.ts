// Two apiservers on one store, with a plugin that keeps their keys.
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { KeyManagementService } from "../../rpc/gen/kms/v2_pb.ts";
import { Code, RpcError } from "../../rpc/model/types.ts";
import { createRpcServer, service } from "../../rpc/server.ts";
import { MemoryStore } from "../../store/memory.ts";
import { startApiServer } from "../../testing/api-server.ts";
import { Encryption } from "./mod.ts";

/** A toy cipher, which is enough to show that the plugin was called. */
const toyCipher = (bytes: Uint8Array, keyId: string) => bytes.map((b) => b ^ Number(keyId));

test("one server decrypts another's KMS-encrypted values in lists and watches", async () => {
  const dir = mkdtempSync(join(tmpdir(), "kubun-kms-"));
  const socket = join(dir, "kms.sock");
  const seen: string[] = [];
  const plugin = await createRpcServer({
    services: [
      service(KeyManagementService, {
        status: () => ({ version: "v2", healthz: "ok", keyId: "7" }),
        encrypt: ({ plaintext }) => ({ ciphertext: toyCipher(plaintext, "7"), keyId: "7" }),
        decrypt({ ciphertext, keyId }) {
          seen.push(keyId);
          return { plaintext: toyCipher(ciphertext, keyId) };
        },
      }),
    ],
  }).listen({ unix: socket });
  try {
    const path = join(dir, "config.yaml");
    const provider = `{kms: {apiVersion: v2, name: mine, endpoint: "unix://${socket}", timeout: 5m}}`;
    writeFileSync(
      path,
      `{kind: EncryptionConfiguration, apiVersion: apiserver.config.k8s.io/v1, resources: [{resources: [secrets], providers: [${provider}]}]}`,
    );
    const store = new MemoryStore();
    // On a busy machine, a real clock would end the watch's wait for the plugin.
    const clock = new SimulatedClock();
    const serve = async () =>
      startApiServer({ store, encryption: await Encryption.open({ path, reload: false, clock }) });
    await using first = await serve();
    const secrets = "/api/v1/namespaces/default/secrets";
    await first.call("POST", secrets, { metadata: { name: "a" }, data: { a: "YQ==" } });
    const [kv] = (await store.range(Buffer.from("/registry/secrets/default/a"))).kvs;
    expect(Buffer.from(kv!.value).toString("latin1")).toStartWith("k8s:enc:kms:v2:mine:");
    await using second = await serve();
    expect((await second.call("GET", secrets)).body.items[0].data).toEqual({ a: "YQ==" });
    await second.call("POST", secrets, { metadata: { name: "b" }, data: { b: "Yg==" } });
    // The first server receives the write by its watch, which a list waits for.
    expect(
      (await first.call("GET", secrets)).body.items.map((i: { data: object }) => i.data),
    ).toEqual([{ a: "YQ==" }, { b: "Yg==" }]);
    // Each server has one seed, regardless of the number of values.
    expect(seen).toEqual(["7", "7"]);
    const health = await fetch(`${first.server}/readyz/kms-providers`, {
      tls: { ca: first.ca, ...first.admin },
    });
    expect([health.status, await health.text()]).toEqual([200, "ok"]);
  } finally {
    await plugin.close();
    rmSync(dir, { recursive: true, force: true });
  }
});

test("the health check names each failing KMS plugin by its position, with its gRPC code", async () => {
  const dir = mkdtempSync(join(tmpdir(), "kubun-kms-"));
  const socket = join(dir, "kms.sock");
  const refuse = (): never => {
    throw new RpcError(Code.FailedPrecondition, "locked");
  };
  const plugin = await createRpcServer({
    services: [service(KeyManagementService, { status: refuse, encrypt: refuse, decrypt: refuse })],
  }).listen({ unix: socket });
  const path = join(dir, "config.yaml");
  const providers = ["a", "b"].map(
    (name) => `{kms: {apiVersion: v2, name: ${name}, endpoint: "unix://${socket}", timeout: 5m}}`,
  );
  writeFileSync(
    path,
    `{kind: EncryptionConfiguration, apiVersion: apiserver.config.k8s.io/v1, resources: [{resources: [secrets], providers: [${providers}]}]}`,
  );
  const clock = new SimulatedClock();
  const encryption = await Encryption.open({ path, reload: false, clock });
  try {
    const why = "rpc error: code = FailedPrecondition desc = locked";
    expect(await encryption.healthError()).toBe(`[kms-provider-0: ${why}, kms-provider-1: ${why}]`);
    await clock.advance(3000);
    expect(await encryption.healthError()).toContain(`for KMS Provider b, error: ${why}]`);
  } finally {
    encryption.close();
    await plugin.close();
    rmSync(dir, { recursive: true, force: true });
  }
});

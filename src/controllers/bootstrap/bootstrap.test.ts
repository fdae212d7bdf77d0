import { afterEach, expect, test } from "bun:test";
import { createHmac } from "node:crypto";
import type * as core from "../../api/gen/core/v1.ts";
import { DEFAULT_VERSION } from "../../api/version.ts";
import { configMaps, resource, secrets } from "../../client/resources.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { CheckedManager } from "../../testing/checked-manager.ts";
import { MemoryApi } from "../../testing/memory-api.ts";
import { until } from "../../testing/until.ts";

const running: CheckedManager[] = [];
afterEach(async () => {
  for (const m of running.splice(0)) await m.stop();
});

const base64 = (text: string) => Buffer.from(text).toString("base64");
const token = (id: string, overrides: Record<string, string> = {}): core.Secret => ({
  metadata: { name: `bootstrap-token-${id}`, namespace: "kube-system" },
  type: "bootstrap.kubernetes.io/token",
  data: Object.fromEntries(
    Object.entries({
      "token-id": id,
      "token-secret": "0123456789abcdef",
      "usage-bootstrap-signing": "true",
      ...overrides,
    }).map(([k, v]) => [k, base64(v)]),
  ),
});

test("cluster-info is signed with each signing token until the token expires and is deleted", async () => {
  const clock = new SimulatedClock();
  const api = new MemoryApi(clock);
  const manager = new CheckedManager({
    kubernetesVersion: DEFAULT_VERSION,
    transport: api,
    clock,
    controllers: ["bootstrapsigner", "tokencleaner"],
  });
  running.push(manager);
  await manager.start();
  const tokens = resource(api, secrets, "kube-system");
  const info = resource(api, configMaps, "kube-public");
  const signatures = async () =>
    Object.keys((await info.get("cluster-info")).data ?? {}).filter((key) => key !== "kubeconfig");
  await info.create({ metadata: { name: "cluster-info" }, data: { kubeconfig: "server: x" } });
  await tokens.create(
    token("aaaaaa", { expiration: new Date(clock.now() + 60_000).toISOString() }),
  );
  await tokens.create(token("toolongid"));
  await tokens.create(token("bbbbbb"));
  await tokens.create(token("cccccc", { "usage-bootstrap-signing": "false" }));
  await until("two signatures", async () => (await signatures()).length === 2);
  const { data } = await info.get("cluster-info");
  const [header, payload, signature] = data!["jws-kubeconfig-bbbbbb"]!.split(".");
  expect([Buffer.from(header!, "base64url").toString(), payload]).toEqual([
    '{"alg":"HS256","kid":"bbbbbb"}',
    "",
  ]);
  const signed = `${header}.${Buffer.from("server: x").toString("base64url")}`;
  expect(signature).toBe(
    createHmac("sha256", "0123456789abcdef").update(signed).digest("base64url"),
  );
  clock.advance(60_000);
  await until("one signature", async () => (await signatures()).join() === "jws-kubeconfig-bbbbbb");
  await until("the end of the token", async () => (await tokens.list()).items.length === 3);
});

// Controllers on an apiserver that has some of their resources switched off.
import { expect, test } from "bun:test";
import { DEFAULT_VERSION } from "../api/version.ts";
import { runtimeConfig } from "../apiserver/model/runtime-config.ts";
import { deployments, pods, resource } from "../client/resources.ts";
import { ControllerManager } from "../controllers/mod.ts";
import { MemoryStore } from "../store/memory.ts";
import { startApiServer } from "./api-server.ts";
import { until } from "./until.ts";

test("only controllers that need a disabled resource wait, and the manager is ready", async () => {
  await using s = await startApiServer({
    runtimeConfig: runtimeConfig.parse("batch/v1/cronjobs=false,autoscaling/v2=false"),
  });
  const transport = s.api.transport({ name: "admin", groups: ["system:masters"] });
  const waiting: unknown[] = [];
  const warn = (_: string, fields?: { controller?: unknown }) =>
    void (fields?.controller && waiting.push(fields.controller));
  const manager = new ControllerManager({
    kubernetesVersion: DEFAULT_VERSION,
    transport,
    rootCaPem: s.ca,
    log: { info() {}, warn, error: console.error },
  });
  try {
    await manager.start();
    expect(waiting).toEqual(["cronjob-controller", "horizontal-pod-autoscaler-controller"]);
    expect(manager.notReady()).toBeUndefined();
    const [labels, all] = [{ app: "a" }, resource(transport, deployments, "default")];
    const template = { metadata: { labels }, spec: { containers: [{ name: "a", image: "a" }] } };
    await all.create({
      metadata: { name: "a" },
      spec: { selector: { matchLabels: labels }, template },
    });
    const count = async () =>
      (await transport.list({ ...pods, namespace: "default" })).items.length;
    await until("a pod", async () => (await count()) === 1);
    await all.delete("a");
    await until("it to be collected", async () => (await count()) === 0);
  } finally {
    await manager.stop();
  }
});

test("the manager starts although a Secret cannot be decrypted, since the KMS plugin may run in a pod", async () => {
  const store = new MemoryStore();
  await store.txn(
    [],
    [
      {
        type: "put",
        key: Buffer.from("/registry/secrets/default/a"),
        value: Buffer.from("k8s:enc:kms:v2:late:"),
      },
    ],
  );
  await using s = await startApiServer({ store });
  const manager = new ControllerManager({
    kubernetesVersion: DEFAULT_VERSION,
    transport: s.api.transport({ name: "admin", groups: ["system:masters"] }),
    rootCaPem: s.ca,
  });
  try {
    await manager.start();
    expect(manager.notReady()).toContain("/registry/secrets/default/a");
    await until(
      "a service account",
      async () =>
        (await s.call("GET", "/api/v1/namespaces/default/serviceaccounts/default")).code === 200,
    );
  } finally {
    await manager.stop();
  }
});

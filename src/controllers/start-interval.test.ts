import { expect, test } from "bun:test";
import { DEFAULT_VERSION } from "../api/version.ts";
import { SimulatedClock } from "../platform/time/clock.ts";
import { startApiServer } from "../testing/api-server.ts";
import { CheckedManager } from "../testing/checked-manager.ts";
import { eventually } from "../testing/until.ts";

test("--controller-start-interval holds the second controller back", async () => {
  await using s = await startApiServer();
  const clock = new SimulatedClock();
  const manager = new CheckedManager({
    transport: s.api.transport({ name: "admin", groups: ["system:masters"] }),
    kubernetesVersion: DEFAULT_VERSION,
    controllers: ["serviceaccount", "root-ca-cert-publisher"],
    rootCaPem: s.ca,
    controllerStartInterval: 60_000,
    clock,
  });
  const created = async (): Promise<number> => {
    const paths = ["serviceaccounts/default", "configmaps/kube-root-ca.crt"];
    const found = await Promise.all(
      paths.map((path) => s.call("GET", `/api/v1/namespaces/default/${path}`)),
    );
    return found.filter(({ code }) => code === 200).length;
  };
  const started = manager.start();
  try {
    await eventually(async () => expect(await created()).toBe(1));
    expect(manager.notReady()).toBeString();
    await clock.advance(60_000);
    await started;
    await eventually(async () => expect(await created()).toBe(2));
  } finally {
    // The check restarts the controllers, and would wait for their interval again.
    await manager.kill();
  }
});

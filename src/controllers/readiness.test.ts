// @integration

import { expect, test } from "bun:test";
import { DEFAULT_VERSION } from "../api/version.ts";
import { defineWidgets } from "../apiserver/testing/raw-requests.ts";
import type { ApiTransport } from "../client/transport.ts";
import { startApiServer } from "../testing/api-server.ts";
import { CheckedManager } from "../testing/checked-manager.ts";
import { until } from "../testing/until.ts";

test("a custom resource that cannot be listed leaves the controller manager ready, unlike a built-in one", async () => {
  await using server = await startApiServer();
  await defineWidgets(server);
  const api = server.api.transport({ name: "admin", groups: ["system:masters"] });

  async function notReadyWithout(broken: string): Promise<string | undefined> {
    let failures = 0;
    const transport: ApiTransport = Object.assign(Object.create(null), {
      ...Object.fromEntries(
        (["get", "create", "update", "patch", "delete", "raw"] as const).map((verb) => [
          verb,
          api[verb].bind(api),
        ]),
      ),
      watch: api.watch.bind(api),
      async list(...request: Parameters<ApiTransport["list"]>) {
        if (request[0].resource !== broken) return api.list(...request);
        failures++;
        throw new Error("the conversion webhook is down");
      },
    });
    const manager = new CheckedManager({
      transport,
      kubernetesVersion: DEFAULT_VERSION,
      controllers: ["garbagecollector"],
    });
    try {
      await manager.start();
      await until("a list has been retried", () => failures > 1);
      return manager.notReady();
    } finally {
      // The check would wait for the lists that keep failing.
      await manager.kill();
    }
  }

  expect(await notReadyWithout("widgets")).toBeUndefined();
  expect(await notReadyWithout("configmaps")).toContain("is down");
});

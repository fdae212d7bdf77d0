import { expect, test } from "bun:test";
import { AUTOUPDATE } from "../../apiserver/auth/reconcile.ts";
import { startApiServer } from "../../testing/api-server.ts";
import { FORMAT } from "../format.ts";
import { FORMAT_KEY } from "./mod.ts";
import { storeWith, textAt } from "./testing.ts";

const CURRENT = `format=${FORMAT} migrated=${FORMAT}`;

test("an API server marks a new store", async () => {
  const store = await storeWith({});
  await using _ = await startApiServer({ store });
  expect(await textAt(store, FORMAT_KEY)).toBe(CURRENT);
});

test("an API server converts an old store before it reconciles the roles, and then marks it", async () => {
  const own = { verbs: ["get"], apiGroups: ["example.com"], resources: ["widgets"] };
  const store = await storeWith({
    "clusterroles/view": {
      apiVersion: "rbac.authorization.k8s.io/v1",
      kind: "ClusterRole",
      metadata: { name: "view", annotations: { [AUTOUPDATE]: "true" } },
      rules: [own],
    },
  });
  await using server = await startApiServer({ store });
  for (const name of ["view", "system:aggregate-to-view"]) {
    const path = `/apis/rbac.authorization.k8s.io/v1/clusterroles/${name}`;
    expect((await server.call("GET", path)).body.rules).toContainEqual(own);
  }
  expect(await textAt(store, FORMAT_KEY)).toBe(CURRENT);
});

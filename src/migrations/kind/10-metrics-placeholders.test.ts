import { expect, test } from "bun:test";
import { DEFAULTS_MANAGER } from "../../api/rules/default-objects.ts";
import { metricsService } from "../../cluster/addons/metrics-services.ts";
import { removePlaceholder } from "./10-metrics-placeholders.ts";
import { recordingApi, type Write } from "./testing.ts";

const { target, object } = metricsService("kube-scheduler");
const KEY = `services/${target.name}`;
const successor = { target: { ...target, name: "next" }, object };
const preconditions = { resourceVersion: "7" };

async function writesFor(changes: object, next?: typeof successor): Promise<Write[]> {
  const labels = { "kubun.dev/placeholder": "true" };
  const metadata = {
    ...preconditions,
    labels,
    managedFields: [{ manager: DEFAULTS_MANAGER }],
    ...changes,
  };
  const { api, writes } = recordingApi({ [KEY]: { metadata } });
  await removePlaceholder(api, "kube-scheduler", next);
  return writes;
}

test("a placeholder is deleted after its successor exists, if admission allows the deletion", async () => {
  const deletion: Write = [`delete ${KEY}`, { preconditions }];
  expect(await writesFor({})).toEqual([deletion]);
  expect(await writesFor({}, successor)).toEqual([
    [`delete ${KEY}`, { preconditions, dryRun: ["All"] }],
    ["create services/", object],
    deletion,
  ]);
});

test.each([{ labels: {} }, { managedFields: [] }])(
  "a Service with %j is the user's",
  async (changes) => {
    expect(await writesFor(changes, successor)).toEqual([]);
  },
);

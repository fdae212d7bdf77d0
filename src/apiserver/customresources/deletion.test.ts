// The names of new CRDs, and what the deletion of a CRD removes.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { startApiServer, type TestApiServer } from "../../testing/api-server.ts";
import { eventually } from "../../testing/until.ts";

const CRDS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
const POLICIES = "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolic";

let s: TestApiServer;
beforeAll(async () => {
  s = await startApiServer();
});
afterAll(() => s?.[Symbol.asyncDispose]());

const version = (name: string, storage = true): object => ({
  name,
  served: true,
  storage,
  schema: { openAPIV3Schema: { type: "object" } },
});

/** Resolves with the CRD's status. */
async function define(plural: string, group: string, spec?: object) {
  const name = `${plural}.${group}`;
  const { code } = await s.call("POST", CRDS, {
    metadata: { name, annotations: { "api-approved.kubernetes.io": "unapproved" } },
    spec: {
      group,
      scope: "Cluster",
      names: { plural, kind: "Thing" },
      versions: [version("v9")],
      ...spec,
    },
  });
  expect(code).toBe(201);
  return eventually(async () => {
    const { status } = (await s.call("GET", `${CRDS}/${name}`)).body;
    expect(status.conditions).toBeArray();
    return status;
  });
}

async function undefine(name: string): Promise<void> {
  await s.call("DELETE", `${CRDS}/${name}`);
  await eventually(async () => expect((await s.call("GET", `${CRDS}/${name}`)).code).toBe(404));
}

test("of CRDs that are created at once, only one gets a contested kind", async () => {
  const statuses = await Promise.all(["as", "bs", "cs"].map((p) => define(p, "race.example.com")));
  expect(statuses.filter(({ acceptedNames }) => acceptedNames.kind)).toHaveLength(1);
});

test("deleting a CRD that is named like a built-in resource keeps that resource's objects", async () => {
  await define("things", "kept.example.com");
  await define("customresourcedefinitions", "apiextensions.k8s.io");
  await undefine("customresourcedefinitions.apiextensions.k8s.io");
  const { body } = await s.call("GET", `${CRDS}/things.kept.example.com`);
  expect(body.metadata).toMatchObject({ name: "things.kept.example.com" });
  expect(body.metadata.deletionTimestamp).toBeUndefined();
});

test("deleting a CRD needs neither admission nor its conversion webhook", async () => {
  const group = "gone.example.com";
  // The Service does not exist.
  const clientConfig = { service: { namespace: "default", name: "uninstalled" } };
  await define("things", group, {
    versions: [version("v2", false), version("v1")],
    conversion: {
      strategy: "Webhook",
      webhook: { clientConfig, conversionReviewVersions: ["v1"] },
    },
  });
  const things = `/apis/${group}/v1/things`;
  expect((await s.call("POST", things, { metadata: { name: "a" } })).code).toBe(201);
  const rule = { operations: ["DELETE"], apiGroups: [group], apiVersions: ["*"], resources: ["*"] };
  const metadata = { name: "keep" };
  await s.call("POST", `${POLICIES}ies`, {
    metadata,
    spec: { matchConstraints: { resourceRules: [rule] }, validations: [{ expression: "false" }] },
  });
  await s.call("POST", `${POLICIES}ybindings`, {
    metadata,
    spec: { policyName: "keep", validationActions: ["Deny"] },
  });
  expect((await s.call("DELETE", `${things}/a`)).code).toBe(422);
  await undefine(`things.${group}`);
});

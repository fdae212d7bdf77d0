import { expect, test } from "bun:test";
import { startApiServer } from "../../../testing/api-server.ts";

const PATH = "/api/v1/namespaces/default/pods";
const web = { matchLabels: { app: "web" } };
const pod = (name: string, spec: object) => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name, labels: { app: "web", version: "2", tenant: "a" } },
  spec: { containers: [{ name: "a", image: "a" }], ...spec },
});
const constraint = {
  maxSkew: 1,
  topologyKey: "zone",
  whenUnsatisfiable: "DoNotSchedule",
  labelSelector: web,
};

test("a pod's own values of matchLabelKeys and mismatchLabelKeys become part of its selectors", async () => {
  await using s = await startApiServer({ disabledAdmission: ["ServiceAccount"] });
  const term = {
    topologyKey: "zone",
    labelSelector: web,
    matchLabelKeys: ["version", "absent"],
    mismatchLabelKeys: ["tenant"],
  };
  const created = await s.call(
    "POST",
    PATH,
    pod("a", {
      affinity: {
        podAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [term] },
        podAntiAffinity: {
          preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 1, podAffinityTerm: term }],
        },
      },
      topologySpreadConstraints: [{ ...constraint, matchLabelKeys: ["version"] }],
    }),
  );
  expect(created.code).toBe(201);
  const version = { key: "version", operator: "In", values: ["2"] };
  const merged = {
    ...web,
    matchExpressions: [version, { key: "tenant", operator: "NotIn", values: ["a"] }],
  };
  const { affinity, topologySpreadConstraints } = created.body.spec;
  expect(
    affinity.podAffinity.requiredDuringSchedulingIgnoredDuringExecution[0].labelSelector,
  ).toEqual(merged);
  expect(
    affinity.podAntiAffinity.preferredDuringSchedulingIgnoredDuringExecution[0].podAffinityTerm
      .labelSelector,
  ).toEqual(merged);
  expect(topologySpreadConstraints[0].labelSelector).toEqual({
    ...web,
    matchExpressions: [version],
  });
});

test("keys that conflict with the selector are rejected with upstream's messages", async () => {
  await using s = await startApiServer({ disabledAdmission: ["ServiceAccount"] });
  const refused = async (spec: object) => (await s.call("POST", PATH, pod("a", spec))).body.message;
  const at = "spec.topologySpreadConstraints[0]";
  expect(
    await refused({ topologySpreadConstraints: [{ ...constraint, matchLabelKeys: ["app"] }] }),
  ).toBe(
    `Pod "a" is invalid: ${at}[0]: Invalid value: "app": exists in both matchLabelKeys and labelSelector`,
  );
  const { labelSelector: _, ...bare } = constraint;
  expect(await refused({ topologySpreadConstraints: [{ ...bare, matchLabelKeys: ["app"] }] })).toBe(
    `Pod "a" is invalid: ${at}.matchLabelKeys: Forbidden: must not be specified when labelSelector is not set`,
  );
  expect(
    await refused({
      topologySpreadConstraints: [
        { ...constraint, whenUnsatisfiable: "ScheduleAnyway", minDomains: 2 },
      ],
    }),
  ).toBe(
    `Pod "a" is invalid: ${at}.minDomains: Invalid value: 2: can only use minDomains if whenUnsatisfiable=DoNotSchedule, not ScheduleAnyway`,
  );
});

test("without its gate a constraint's selector stays as it was given", async () => {
  await using s = await startApiServer({
    disabledAdmission: ["ServiceAccount"],
    featureGates: { MatchLabelKeysInPodTopologySpreadSelectorMerge: false },
  });
  const created = await s.call(
    "POST",
    PATH,
    pod("a", { topologySpreadConstraints: [{ ...constraint, matchLabelKeys: ["version"] }] }),
  );
  expect(created.body.spec.topologySpreadConstraints[0].labelSelector).toEqual(web);
});

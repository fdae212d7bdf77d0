import { expect, test } from "bun:test";
import { withDefaults } from "../../api/options/settings.ts";
import { Admission } from "../../apiserver/admission/mod.ts";
import type { AdmissionSource } from "../../apiserver/admission/model/admission.ts";
import { admissionPlugins } from "../../apiserver/mod.ts";
import { AdmissionMetrics } from "../../apiserver/model/admission-metrics.ts";
import { apiServerOptions } from "../../apiserver/model/settings.ts";
import type { AdmissionRequest } from "../../apiserver/registry/registry.ts";
import { defaultGates } from "../../testing/default-version.ts";
import { admissionFlags, openAdmission, pluginNames } from "./admission-flags.ts";

test("a disabled plugin neither mutates nor rejects", async () => {
  const object = {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: "a", namespace: "n" },
    spec: { containers: [] },
  };
  const request = {
    operation: "create",
    kind: { group: "", kind: "Pod" },
    object,
    context: {},
  } as unknown as AdmissionRequest;
  const source = {
    get: async () => undefined,
    gates: defaultGates,
    metrics: new AdmissionMetrics(),
  } as unknown as AdmissionSource;
  const settings = withDefaults(apiServerOptions, {});
  const others = admissionPlugins.filter((name) => name !== "ServiceAccount");
  await expect(
    new Admission(source, settings, { disabled: others }).admit(request),
  ).rejects.toThrow('serviceaccount "default" not found');
  const before = structuredClone(object);
  await new Admission(source, settings, { disabled: admissionPlugins }).admit(request);
  expect(object).toEqual(before);
});

test("all of upstream's plugins exist, except those of disabled features", async () => {
  const parse = admissionFlags["enable-admission-plugins"].parse;
  expect(parse("NodeRestriction,ServiceAccount")).toEqual(["NodeRestriction", "ServiceAccount"]);
  expect(() => parse("Nonsense")).toThrow('enable-admission-plugins plugin "Nonsense" is unknown');
  const off = ["PodGroupWorkloadExists"];
  expect([...admissionPlugins, ...off].sort()).toEqual([...pluginNames].sort());
  const none = () => "";
  expect(await openAdmission(["ServiceAccount"], [], undefined, none, defaultGates)).toEqual({});
  await expect(
    openAdmission(["Priority"], ["Priority"], undefined, none, defaultGates),
  ).rejects.toThrow("[Priority] in enable-admission-plugins and disable-");
  await expect(
    openAdmission(["EventRateLimit"], [], undefined, none, defaultGates),
  ).rejects.toThrow(
    "--enable-admission-plugins=EventRateLimit: the plugin needs a configuration in --admission-control-config-file",
  );
});

// Translates `featureGates` and `runtimeConfig`. Enabling a feature that kubun lacks is an error
// here, although `up` only warns, because a test suite whose kind configuration enables a feature
// depends on that feature.
import { gatesOf } from "../../api/features/gates.ts";
import type { GateOverrides } from "../../api/features/option.ts";
import { unimplementedGates } from "../../api/features/table.ts";
import { missingApis, runtimeConfig } from "../../apiserver/model/runtime-config.ts";
import { clusterFeatures } from "../../components/model/features.ts";
import type { SpecDraft } from "./draft.ts";
import { withFieldPath } from "./field-error.ts";
import type { KindConfig } from "./types.ts";

const pairs = (map: object): string =>
  Object.entries(map)
    .map((pair) => pair.join("="))
    .join();

export function checkGates(given: GateOverrides, { values }: SpecDraft): void {
  const { nonDefaultGates } = gatesOf({
    ...clusterFeatures(values),
    featureGates: { ...values.featureGates, ...given },
  });
  const missing = nonDefaultGates.filter((gate) => given[gate] && unimplementedGates.has(gate));
  if (missing.length > 0) throw new Error(`kubun does not implement ${missing.join(", ")}`);
}

export async function checkApis(text: string, { values }: SpecDraft): Promise<void> {
  const { resourceKinds } = await import("../../api/kinds/mod.ts");
  const missing = missingApis(
    runtimeConfig.parse(text),
    resourceKinds,
    gatesOf(clusterFeatures(values)),
  );
  if (missing.length > 0)
    throw new Error(
      `kubun does not serve ${missing.join(", ")} in Kubernetes ${values.kubernetesVersion}`,
    );
}

export async function translateFeatures(
  { featureGates = {}, runtimeConfig: apis = {} }: KindConfig,
  draft: SpecDraft,
): Promise<void> {
  if (pairs(featureGates)) {
    withFieldPath("featureGates", () => checkGates(featureGates, draft));
    draft.set("featureGates", pairs(featureGates), "featureGates");
  }
  if (pairs(apis)) {
    await withFieldPath("runtimeConfig", () => checkApis(pairs(apis), draft));
    draft.add("apiServerArgs", `runtime-config=${pairs(apis)}`, "runtimeConfig");
  }
}

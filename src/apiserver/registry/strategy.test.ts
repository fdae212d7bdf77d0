// Strategies are typed by their kind. The type check fails if one of the marked lines compiles.
import { expect, test } from "bun:test";
import type * as core from "../../api/gen/core/v1.ts";
import { kindNamed } from "../../api/kinds/mod.ts";
import { strategies } from "../gen/strategies.ts";
import type { Strategy } from "./registry.ts";

test("a misspelt field in a strategy does not compile", () => {
  const wrong: Strategy<core.Namespace>[] = [
    // @ts-expect-error: the field is called finalizers.
    { blocksDeletion: (ns) => ns.spec?.finalisers !== undefined },
    // @ts-expect-error: the step is called prepareCreate.
    { prepareCreation: () => {} },
  ];
  expect(wrong).toHaveLength(2);
});

test("a kind with another storage version has a conversion", () => {
  const names = Object.entries(strategies).flatMap(([name, s]) =>
    "conversion" in s ? [name] : [],
  );
  expect(names).toEqual([
    "autoscaling/v1/HorizontalPodAutoscaler",
    "events.k8s.io/v1/Event",
    ...["ResourceSlice", "ResourceClaim", "ResourceClaimTemplate", "DeviceClass"].map(
      (kind) => `resource.k8s.io/v1beta1/${kind}`,
    ),
  ]);
  expect(
    names.map((name) => kindNamed(name as keyof typeof strategies).storedAs !== undefined),
  ).toEqual(names.map(() => true));
});

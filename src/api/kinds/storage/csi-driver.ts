import { deepEqual } from "../../equal.ts";
import type * as storage from "../../gen/storage/v1.ts";
import {
  age,
  ageColumn,
  booleanColumn,
  joinOrNone,
  name,
  nameColumn,
  text,
} from "../../printers/column.ts";
import { IMMUTABLE } from "../../validation/errors.ts";
import type { Rules } from "../model/kind.ts";

const groupPolicies = ["File", "None", "ReadWriteOnceWithFSType"];
const lifecycles = ["Persistent", "Ephemeral"];

export const csiDriver: Rules<storage.CSIDriver> = {
  unconditionalUpdate: false,
  returnDeletedObject: true,
  generation: ["spec"],
  setGenerationOnCreate: false,
  immutable: ["spec.volumeLifecycleModes"],
  defaults(d, gates) {
    d.spec.attachRequired ??= true;
    d.spec.podInfoOnMount ??= false;
    d.spec.storageCapacity ??= false;
    d.spec.fsGroupPolicy ??= "ReadWriteOnceWithFSType";
    if (!d.spec.volumeLifecycleModes?.length) d.spec.volumeLifecycleModes = ["Persistent"];
    d.spec.requiresRepublish ??= false;
    d.spec.seLinuxMount ??= false;
    if (gates.enabled("VolumeLimitScaling")) d.spec.preventPodSchedulingIfMissing ??= false;
  },
  validate({ spec }, errors, old) {
    // Before 1.38, upstream's error misspells the field as "attachedRequired".
    if (old && spec.attachRequired !== old.spec.attachRequired)
      errors.invalid(
        errors.gates.has("AttachRequiredErrorPath")
          ? "spec.attachRequired"
          : "spec.attachedRequired",
        spec.attachRequired,
        IMMUTABLE,
      );
    if (!groupPolicies.includes(spec.fsGroupPolicy ?? ""))
      errors.notSupported("spec.fsGroupPolicy", spec.fsGroupPolicy ?? "", groupPolicies);
    for (const mode of spec.volumeLifecycleModes ?? [])
      if (!lifecycles.includes(mode))
        errors.notSupported("spec.volumeLifecycleModes", mode, lifecycles, true);
    const audiences = new Set<string>();
    (spec.tokenRequests ?? []).forEach(({ audience = "", expirationSeconds: seconds }, i) => {
      const at = `spec.tokenRequests[${i}]`;
      if (audiences.has(audience)) return errors.duplicate(`${at}.audience`, audience);
      audiences.add(audience);
      if (seconds === undefined) return;
      if (seconds < 600)
        errors.invalid(
          `${at}.expirationSeconds`,
          seconds,
          "may not specify a duration less than 10 minutes",
        );
      if (seconds > 2 ** 32)
        errors.invalid(
          `${at}.expirationSeconds`,
          seconds,
          "may not specify a duration larger than 2^32 seconds",
        );
    });
    const { nodeAllocatableUpdatePeriodSeconds: period, serviceAccountTokenInSecrets: inSecrets } =
      spec;
    if (period !== undefined && period < 10)
      errors.invalid(
        "spec.nodeAllocatableUpdatePeriodSeconds",
        period,
        "must be greater than or equal to 10 seconds",
      );
    if (inSecrets !== undefined && !spec.tokenRequests?.length)
      errors.invalid(
        "spec.serviceAccountTokenInSecrets",
        inSecrets,
        "serviceAccountTokenInSecrets is set but no tokenRequests are specified",
      );
  },
  warnings: ({ spec }, old, gates) =>
    gates.allEnabled("CSIServiceAccountTokenSecrets") &&
    spec.tokenRequests?.length &&
    spec.serviceAccountTokenInSecrets === undefined &&
    !deepEqual(spec.tokenRequests, old?.spec.tokenRequests)
      ? [
          "spec.serviceAccountTokenInSecrets is unset; if supported by this CSI driver, set to true to prevent possible logging of tokens in volume attributes",
        ]
      : [],
  table: {
    columns: [
      nameColumn,
      booleanColumn("AttachRequired"),
      booleanColumn("PodInfoOnMount"),
      booleanColumn("StorageCapacity"),
      text("TokenRequests"),
      booleanColumn("RequiresRepublish"),
      text("Modes"),
      ageColumn,
    ],
    cells: (d) => [
      name(d),
      d.spec.attachRequired ?? true,
      d.spec.podInfoOnMount ?? false,
      d.spec.storageCapacity ?? false,
      d.spec.tokenRequests?.map((t) => t.audience).join(",") ?? "<unset>",
      d.spec.requiresRepublish ?? false,
      joinOrNone(d.spec.volumeLifecycleModes),
      age(d),
    ],
  },
};

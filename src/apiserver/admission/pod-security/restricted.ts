// The Restricted Pod Security Standard, which adds hardening rules to Baseline.
import { procMount, seccomp, unlessUserNamespace } from "./baseline.ts";
import {
  containerNames,
  forbiddenSetting,
  nounWithNames,
  pluralize,
  quoted,
  sortedUnique,
} from "./messages.ts";
import type { Check, Rule } from "./rule.ts";

const escalation: Check = (pod) => {
  const containers = containerNames(
    pod,
    (c) => c.securityContext?.allowPrivilegeEscalation !== false,
  );
  if (!containers.length) return undefined;
  return {
    reason: "allowPrivilegeEscalation != false",
    detail: `${nounWithNames("container", containers)} must set securityContext.allowPrivilegeEscalation=false`,
  };
};

const capabilities: Check = (pod) => {
  const added = (c: (typeof pod.containers)[number]) =>
    (c.securityContext?.capabilities?.add ?? []).filter((n) => n !== "NET_BIND_SERVICE");
  const missingDropAll = containerNames(
    pod,
    (c) => !c.securityContext?.capabilities?.drop?.includes("ALL"),
  );
  const addingForbidden = containerNames(pod, (c) => added(c).length > 0);
  const details = [
    ...(missingDropAll.length
      ? [
          `${nounWithNames("container", missingDropAll)} must set securityContext.capabilities.drop=["ALL"]`,
        ]
      : []),
    ...(addingForbidden.length
      ? [
          `${nounWithNames("container", addingForbidden)} must not include ${quoted(sortedUnique(pod.containers.flatMap(added)))} in securityContext.capabilities.add`,
        ]
      : []),
  ];
  return details.length
    ? { reason: "unrestricted capabilities", detail: details.join("; ") }
    : undefined;
};

const volumeTypes = new Set([
  "configMap",
  "csi",
  "downwardAPI",
  "emptyDir",
  "ephemeral",
  "image",
  "persistentVolumeClaim",
  "projected",
  "secret",
]);

const volumes: Check = ({ spec }) => {
  const typesOf = (v: object) => Object.keys(v).filter((key) => key !== "name");
  const bad = (spec.volumes ?? []).filter((v) => !typesOf(v).some((t) => volumeTypes.has(t)));
  if (!bad.length) return undefined;
  const types = sortedUnique(bad.map((v) => typesOf(v)[0] ?? "unknown"));
  const use = pluralize("uses", bad.length, "use");
  const what = pluralize("restricted volume type", types.length);
  return {
    reason: "restricted volume types",
    detail: `${nounWithNames(
      "volume",
      bad.map((v) => v.name),
    )} ${use} ${what} ${quoted(types)}`,
  };
};

/**
 * Builds a check that requires a securityContext field to be set either on the pod or on every
 * container.
 */
const mustSet =
  (
    isSet: (s: { runAsNonRoot?: boolean; seccompProfile?: object } | undefined) => boolean,
    reason: string,
    what: string,
  ): Check =>
  (pod) => {
    const containers = isSet(pod.spec.securityContext)
      ? []
      : containerNames(pod, (c) => !isSet(c.securityContext));
    return containers.length
      ? { reason, detail: `pod or ${nounWithNames("container", containers)} must set ${what}` }
      : undefined;
  };

const both =
  (first: Check, second: Check): Check =>
  (pod) =>
    first(pod) ?? second(pod);

const AS_ROOT = "runAsNonRoot != true";
const nonRoot = both(
  forbiddenSetting(
    (s) => s.runAsNonRoot,
    (set) => !set,
    (who) => ({
      reason: AS_ROOT,
      detail: `${who} must not set securityContext.runAsNonRoot=false`,
    }),
  ),
  mustSet((s) => s?.runAsNonRoot !== undefined, AS_ROOT, "securityContext.runAsNonRoot=true"),
);

const runAsUser = forbiddenSetting(
  (s) => s.runAsUser,
  (id) => Number(id) === 0,
  (who) => ({ reason: "runAsUser=0", detail: `${who} must not set runAsUser=0` }),
);

const restrictedSeccomp = both(
  seccomp,
  mustSet(
    (s) => s?.seccompProfile !== undefined,
    "seccompProfile",
    'securityContext.seccompProfile.type to "RuntimeDefault" or "Localhost"',
  ),
);

/** Windows pods are exempt from Linux-only checks. */
const unlessWindows =
  (check: Check): Check =>
  (pod) =>
    pod.spec.os?.name === "windows" ? undefined : check(pod);

/** Violations are reported in this order. */
export const restricted: readonly Rule[] = [
  {
    name: "allowPrivilegeEscalation",
    versionedChecks: [
      [8, escalation],
      [25, unlessWindows(escalation)],
    ],
  },
  {
    name: "capabilities",
    replaces: "capabilities",
    versionedChecks: [
      [22, capabilities],
      [25, unlessWindows(capabilities)],
    ],
  },
  { name: "procMount", replaces: "procMount", versionedChecks: [[35, procMount]] },
  { name: "restrictedVolumes", replaces: "hostPathVolumes", versionedChecks: [[0, volumes]] },
  {
    name: "runAsNonRoot",
    versionedChecks: [
      [0, nonRoot],
      [35, unlessUserNamespace(nonRoot)],
    ],
  },
  {
    name: "runAsUser",
    versionedChecks: [
      [23, runAsUser],
      [35, unlessUserNamespace(runAsUser)],
    ],
  },
  {
    name: "seccompProfile",
    replaces: "seccompProfile",
    versionedChecks: [
      [19, restrictedSeccomp],
      [25, unlessWindows(restrictedSeccomp)],
    ],
  },
];

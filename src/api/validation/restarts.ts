// Validates containers' stop signals, restart policies and restart rules.
import type * as core from "../gen/core/v1.ts";
import type { Errors } from "./errors.ts";

const policies = ["Always", "Never", "OnFailure"];
const operators = ["In", "NotIn"];
const windowsSignals = ["SIGKILL", "SIGTERM"];

function validateStopSignal(
  signal: core.Signal | undefined,
  os: string | undefined,
  field: string,
  errors: Errors,
): void {
  if (!signal) return;
  if (os !== "linux") errors.skip(field);
  if (!os) errors.forbidden(field, "may not be set for containers with empty `spec.os.name`");
  else if (os === "windows" && !windowsSignals.includes(signal))
    errors.notSupported(field, signal, windowsSignals);
}

function validateRestartRules(
  { restartPolicy, restartPolicyRules: rules = [] }: core.Container,
  field: string,
  errors: Errors,
): void {
  if (rules.length > 0 && restartPolicy === undefined) {
    errors.required(
      `${field}.restartPolicy`,
      "must specify restartPolicy when restart rules are used",
    );
    if (field.includes(".initContainers[")) return;
  }
  // An empty string counts as set.
  if (restartPolicy !== undefined && !policies.includes(restartPolicy))
    errors.notSupported(`${field}.restartPolicy`, restartPolicy, policies);
  const limit = (at: string, length: number, max: number) => {
    if (length <= max) return;
    if (errors.gates.has("RestartRulesTooMany")) errors.tooMany(at, length, max);
    else errors.tooLong(at, max);
  };
  const actions = errors.gates.enabled("RestartAllContainersOnContainerExits")
    ? ["Restart", "RestartAllContainers"]
    : ["Restart"];
  limit(`${field}.restartPolicyRules`, rules.length, 20);
  rules.forEach(({ action, exitCodes }, i) => {
    const at = `${field}.restartPolicyRules[${i}]`;
    if (!actions.includes(action ?? "")) errors.notSupported(`${at}.action`, action ?? "", actions);
    if (!exitCodes) errors.required(`${at}.exitCodes`, "must be specified");
    else {
      const { operator, values = [] } = exitCodes;
      if (!operators.includes(operator ?? ""))
        errors.notSupported(`${at}.exitCodes.operator`, operator ?? "", operators);
      limit(`${at}.exitCodes.values`, values.length, 255);
    }
  });
}

function validateOnlySidecars(
  { restartPolicy }: core.Container,
  list: string,
  field: string,
  errors: Errors,
): void {
  if (restartPolicy === undefined) return;
  if (list === "containers")
    errors.forbidden(`${field}.restartPolicy`, "may not be set for non-init containers");
  else if (restartPolicy !== "Always")
    errors.notSupported(`${field}.restartPolicy`, restartPolicy, ["Always"]);
}

function validateInitResizePolicy(
  { resizePolicy }: core.Container,
  field: string,
  errors: Errors,
): void {
  resizePolicy?.forEach(({ restartPolicy }, i) => {
    if (restartPolicy === "RestartContainer")
      errors.invalid(
        `${field}.resizePolicy[${i}].restartPolicy`,
        restartPolicy,
        "must not be set to 'RestartContainer' for non-sidecar initContainers",
      );
  });
}

export function validateRestarts(spec: core.PodSpec, field: string, errors: Errors): void {
  for (const list of ["initContainers", "containers"] as const)
    (spec[list] ?? []).forEach((c, i) => {
      const at = `${field}.${list}[${i}]`;
      const isSidecar = list === "initContainers" && c.restartPolicy === "Always";
      if (list === "containers" || isSidecar)
        validateStopSignal(
          c.lifecycle?.stopSignal,
          spec.os?.name,
          `${at}.lifecycle.stopSignal`,
          errors,
        );
      if (list === "initContainers" && !isSidecar && errors.gates.has("InitContainerResize"))
        validateInitResizePolicy(c, at, errors);
      if (!errors.gates.has("ContainerRestartPolicy")) validateOnlySidecars(c, list, at, errors);
      else if (!isSidecar || errors.gates.enabled("RestartAllContainersOnContainerExits"))
        validateRestartRules(c, at, errors);
      else if (c.restartPolicyRules?.length)
        errors.forbidden(
          `${at}.restartPolicyRules`,
          "restartPolicyRules are not allowed for init containers with restart policy Always",
        );
    });
}

// Container restart policies and rules.
import type * as coreV1 from "../gen/core/v1.ts";

/** The action of the first restart rule that matches the exit code. */
export const restartAction = (
  { restartPolicyRules: rules }: coreV1.Container,
  exitCode: number,
): string | undefined =>
  rules?.find(
    ({ exitCodes }) =>
      (exitCodes?.values ?? []).includes(exitCode) !== (exitCodes?.operator === "NotIn"),
  )?.action;

const hasRestartAllRule = (c: coreV1.Container) =>
  c.restartPolicyRules?.some((rule) => rule.action === "RestartAllContainers");

/** Whether the exit of one container can restart all of them (KEP-5532). */
export const canRestartAll = ({ containers, initContainers }: coreV1.PodSpec): boolean =>
  Boolean(containers?.some(hasRestartAllRule) || initContainers?.some(hasRestartAllRule));

/** Whether the policies of a container and its pod restart it after an exit code. */
export function shouldRestartAfterExit(
  container: coreV1.Container,
  spec: coreV1.PodSpec,
  exitCode: number,
): boolean {
  if (restartAction(container, exitCode)) return true;
  const policy = container.restartPolicy ?? spec.restartPolicy ?? "Always";
  return policy === "Always" || (policy === "OnFailure" && exitCode !== 0);
}

/** The spec's container list for each status list. Ephemeral containers never restart. */
const containersOf = {
  containerStatuses: "containers",
  initContainerStatuses: "initContainers",
  ephemeralContainerStatuses: undefined,
} as const;

export type StatusList = keyof typeof containersOf;
export const statusLists = Object.keys(containersOf) as readonly StatusList[];

/**
 * The containers that had terminated permanently in `old` but are not terminated in `next`. Jobs
 * count terminations, so this transition is invalid.
 */
export function illegallyRestarted(
  spec: coreV1.PodSpec,
  list: StatusList,
  old: coreV1.PodStatus,
  next: coreV1.PodStatus,
): coreV1.ContainerStatus[] {
  const key = containersOf[list];
  if (key && canRestartAll(spec)) return [];
  return (old[list] ?? []).filter(({ name, state }) => {
    if (
      !state?.terminated ||
      !next[list]?.some((now) => now.name === name && !now.state?.terminated)
    )
      return false;
    const container = key && (spec[key]?.find((c) => c.name === name) ?? { name });
    return !container || !shouldRestartAfterExit(container, spec, state.terminated.exitCode);
  });
}

// The Pod Security Standards that a namespace's labels ask for
// (https://kubernetes.io/docs/concepts/security/pod-security-standards/).
import { ErrorList } from "../../../api/validation/errors.ts";

const levels = ["privileged", "baseline", "restricted"] as const;
export type Level = (typeof levels)[number];

/** A level at a Kubernetes minor version. Infinity means "latest". */
export interface Standard {
  readonly level: Level;
  readonly minor: number;
}

export interface Policy {
  /** Pods that violate this standard are rejected. */
  readonly enforce: Standard;
  /** Violations are recorded in the audit log. */
  readonly audit: Standard;
  /** Violations cause a warning to the client. */
  readonly warn: Standard;
}

export const PREFIX = "pod-security.kubernetes.io/";
const privileged: Standard = { level: "privileged", minor: Number.POSITIVE_INFINITY };
const privilegedPolicy: Policy = { enforce: privileged, audit: privileged, warn: privileged };

/** Formats a level and version for messages, such as "restricted:v1.30". */
export const formatStandard = ({ level, minor }: Standard): string =>
  `${level}:${minor === Number.POSITIVE_INFINITY ? "latest" : `v1.${minor}`}`;

/** Whether `a` has a stricter level than `b`. Versions are ignored. */
export const isStricter = (a: Standard, b: Standard): boolean =>
  levels.indexOf(a.level) > levels.indexOf(b.level);
export const arePrivileged = (...standards: Standard[]): boolean =>
  standards.every(({ level }) => level === "privileged");

export const isSameStandard = (a: Standard, b: Standard): boolean =>
  a.level === b.level && a.minor === b.minor;

type Labels = Readonly<Record<string, string>> | undefined;

function read(
  labels: NonNullable<Labels>,
  mode: string,
  errors: ErrorList,
): { level?: Level; minor?: number } {
  const [level, version] = [labels[PREFIX + mode], labels[`${PREFIX}${mode}-version`]];
  const at = (label: string) => `metadata.labels[${PREFIX}${label}]`;
  const known = levels.find((l) => l === level);
  if (level !== undefined && !known)
    errors.invalid(at(mode), level, `must be one of ${levels.join(", ")}`);
  const minor =
    version === "latest" ? Number.POSITIVE_INFINITY : /^v1\.(0|[1-9]\d*)$/.exec(version ?? "")?.[1];
  if (version !== undefined && minor === undefined)
    errors.invalid(at(`${mode}-version`), version, 'must be "latest" or "v1.x"');
  return {
    // An invalid level means restricted for enforce, and privileged for audit and warn.
    ...(level === undefined
      ? {}
      : { level: known ?? (mode === "enforce" ? "restricted" : "privileged") }),
    ...(version === undefined ? {} : { minor: Number(minor ?? Number.POSITIVE_INFINITY) }),
  };
}

/**
 * Parses a namespace's labels.
 * @param defaultPolicy the defaults for missing labels
 */
export function policyOf(
  labels: Labels,
  defaultPolicy = privilegedPolicy,
): { policy: Policy; errors: ErrorList } {
  const errors = new ErrorList();
  if (!labels || !Object.keys(labels).some((key) => key.startsWith(PREFIX)))
    return { policy: defaultPolicy, errors };
  const found = read(labels, "enforce", errors);
  const enforce = { ...defaultPolicy.enforce, ...found };
  const audit = { ...defaultPolicy.audit, ...read(labels, "audit", errors) };
  const warn = read(labels, "warn", errors);
  // Pod templates get warnings at the enforced level, unless the default level is stricter.
  const known = levels.some((l) => l === labels[`${PREFIX}enforce`]);
  const followsEnforce =
    warn.level === undefined && known && isStricter(enforce, defaultPolicy.warn);
  const fallback = followsEnforce ? enforce : defaultPolicy.warn;
  return { policy: { enforce, audit, warn: { ...fallback, ...warn } }, errors };
}

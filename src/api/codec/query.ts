// The query parameters of the API server and the kubelet, with upstream's conversions
// (k8s.io/apimachinery/pkg/runtime/conversion.go and pkg/apis/meta/v1/conversion.go).
import { badRequest } from "../status.ts";
import { canonicalTime } from "./time.ts";

/** A parameter can be repeated. Conversions to a single value read the first. */
type Values = [string, ...string[]];

const string = ([text]: Values): string => text;
const strings = (values: Values): string[] => values;
const boolean = ([text]: Values): boolean => text !== "0" && text.toLowerCase() !== "false";

/** Go's strconv.ParseBool, with false for an error. An empty value counts as absent. */
const strictBoolean = ([text]: Values): boolean | undefined =>
  text === "" ? undefined : /^(1|t|T|true|True|TRUE)$/.test(text);

/**
 * Parses an int64 and clamps it to the safe integer range. Clamping is harmless because the
 * parameters are counts and durations.
 */
function int64([text]: Values): number {
  const fail = (why: string): Error =>
    badRequest(`strconv.ParseInt: parsing ${JSON.stringify(text)}: ${why}`);
  if (!/^[+-]?\d+$/.test(text)) throw fail("invalid syntax");
  if (Math.abs(Number(text)) > 2 ** 63 || BigInt.asIntN(64, BigInt(text)) !== BigInt(text))
    throw fail("value out of range");
  return Math.max(Number.MIN_SAFE_INTEGER, Math.min(Number(text), Number.MAX_SAFE_INTEGER));
}

function port(text: string): number {
  const why = !/^\d+$/.test(text)
    ? "invalid syntax"
    : Number(text) > 65535
      ? "value out of range"
      : undefined;
  if (why)
    throw badRequest(
      `cannot convert to []int32: strconv.ParseUint: parsing ${JSON.stringify(text)}: ${why}`,
    );
  return Number(text);
}

const ports = (values: Values): number[] => values.flatMap((list) => list.split(",")).map(port);

function time([text]: Values): string | undefined {
  try {
    return text === "" || text === "null" ? undefined : canonicalTime(text);
  } catch (error) {
    throw badRequest((error as RangeError).message);
  }
}

const conversions = {
  // Every request
  pretty: strictBoolean,
  includeObject: string,
  // Get, list and watch
  export: boolean,
  labelSelector: string,
  fieldSelector: string,
  shardSelector: string,
  watch: boolean,
  allowWatchBookmarks: boolean,
  resourceVersion: string,
  resourceVersionMatch: string,
  timeoutSeconds: int64,
  limit: int64,
  continue: string,
  sendInitialEvents: boolean,
  // Writes
  dryRun: strings,
  fieldManager: string,
  fieldValidation: string,
  force: boolean,
  // Deletion
  gracePeriodSeconds: int64,
  orphanDependents: boolean,
  propagationPolicy: string,
  ignoreStoreReadErrorWithClusterBreakingPotential: boolean,
  uid: string,
  // Logs
  container: string,
  follow: boolean,
  previous: boolean,
  sinceSeconds: int64,
  sinceTime: time,
  timestamps: boolean,
  tailLines: int64,
  limitBytes: int64,
  insecureSkipTLSVerifyBackend: boolean,
  stream: string,
  // Exec, attach and port-forward
  stdin: boolean,
  stdout: boolean,
  stderr: boolean,
  tty: boolean,
  command: strings,
  ports,
  // The kubelet's names for stdin, stdout and stderr
  input: boolean,
  output: boolean,
  error: boolean,
} satisfies Record<string, (values: Values) => unknown>;

export type QueryParameters = {
  [N in keyof typeof conversions]?: ReturnType<(typeof conversions)[N]>;
};

/**
 * Converts the named parameters. Absent ones are left out.
 * @throws {StatusError} 400 for an invalid number, port or time
 */
export function decodeParameters<N extends keyof QueryParameters>(
  query: URLSearchParams,
  names: readonly N[],
): Pick<QueryParameters, N> {
  const decoded: Record<string, unknown> = {};
  for (const name of query.size === 0 ? [] : names) {
    const value = query.has(name) ? conversions[name](query.getAll(name) as Values) : undefined;
    if (value !== undefined) decoded[name] = value;
  }
  return decoded as Pick<QueryParameters, N>;
}

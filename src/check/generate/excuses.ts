// Decides whether a generated case fails only because it lacks a value that its user would set.
import { isError, type Problem } from "../model/problem.ts";
import { SAMPLE_NAME } from "./samples.ts";
import { nameOf, type Setting } from "./settings.ts";
import type { Read } from "./templates.ts";
import { allOf, holds, isBlank, isSettable, keyOfPath } from "./terms.ts";
import { type ChartValues, PORT } from "./values.ts";

/** How the API server, the kubelet and Go's templates speak of something that is empty. */
const EMPTY =
  /Required value|value: (""|0|null)|must (specify|have|provide|be specified)|is missing|nil|got interface \{\}|invalid value; expected|out of range|zero Value|invalid reference format|could not find expected ':'/;

/** A rule about two fields, of which the case has set one. */
const TWO_FIELDS =
  /may (only|not) be (used|set|specified)|can only be|cannot (be both|both be|set)|can not be set|may not specify more than|must match `?(container|host)Port|when `?\w+`? is|than or equal to `?[a-z]|non-root policy/;

/** What the user's own cluster decides. */
const POLICY =
  /violates PodSecurity|(failed|exceeded) quota|denied request|nodes are available|cannot be imported|not configured on this cluster/;

/** Whether a problem is no fault of the chart, whichever setting has caused it. */
export const isNeverAFault = ({ message, missing = "" }: Problem): boolean =>
  TWO_FIELDS.test(message) ||
  POLICY.test(message) ||
  SAMPLE_NAME.test(missing) ||
  (SAMPLE_NAME.test(message) && /Not found|already bound|has no (key|port)/.test(message));

function readsEmptyValue(
  chart: ChartValues,
  settings: readonly Setting[],
  message: string,
  file: string,
): boolean {
  const lookup = chart.with(settings);
  const isNewlyRead = ({ guards }: Read): boolean =>
    holds(allOf(guards), lookup) !== false && holds(allOf(guards), chart.with([])) !== true;
  const matters = ({ path, use, via }: Read): boolean => {
    if (message.toLowerCase().includes(path.at(-1)!.toLowerCase())) return true;
    if (/nil pointer/.test(message)) return false;
    const isOptional = /(annotations|labels|resources|context|override)$/i.test(path.at(-1)!);
    // Often one of several values has to be set, such as an autoscaler's targets.
    const isTestedField = use === "test" && chart.formsOf(path).length > 0;
    return !isOptional && !isTestedField && !via.includes("default");
  };
  return chart.scan.reads.some(
    (read) =>
      (read.file === file || read.source === file) &&
      isSettable(read.path) &&
      isBlank(lookup(read.path)) &&
      chart.isLeftOpen(read.path) &&
      isNewlyRead(read) &&
      matters(read),
  );
}

/** Whether the old number of a changed port is in another value, which has to follow it. */
function hasTwinPort(chart: ChartValues, { path }: Setting, problem: Problem): boolean {
  if (!PORT.test(keyOfPath(path)) || !/port/i.test(problem.message)) return false;
  const number = new RegExp(`\\b${Number(chart.at(path))}\\b`);
  return chart.declared.some(
    (other) =>
      keyOfPath(other.path) !== keyOfPath(path) &&
      number.test(JSON.stringify(other.value)) &&
      (!isError(problem) || /ingress|route/i.test(keyOfPath([...path, ...other.path]))),
  );
}

/** Who turns an object off brings their own, or also turns off what uses it. */
function isTurnedOff(setting: Setting, { missing }: Problem): boolean {
  if (!missing) return false;
  const name = nameOf(setting);
  if (/existing|external|disable|skip/i.test(name)) return true;
  return (
    setting.value === false && (!missing.startsWith("/ConfigMap/") || /create|config/i.test(name))
  );
}

/** The user's cluster would have the object that the sample names. */
function isLookedUp(chart: ChartValues, setting: Setting, { object }: Problem): boolean {
  const call = new RegExp(`\\blookup [^}]*\\.${nameOf(setting)}\\b`);
  return !object && [...chart.source.templates.values()].some((text) => call.test(text));
}

/**
 * @param settings the fewest that cause the problem
 * @param file the template that has it, by its path in the chart
 */
export function lacksSecondValue(
  chart: ChartValues,
  settings: readonly Setting[],
  problem: Problem,
  file: string,
): boolean {
  if (isNeverAFault(problem)) return true;
  if (settings.some((each) => hasTwinPort(chart, each, problem) || isTurnedOff(each, problem)))
    return true;
  if (!EMPTY.test(problem.message)) return false;
  if (settings.some((each) => isLookedUp(chart, each, problem))) return true;
  // The values of a dependency are not known.
  return file.startsWith("charts/") || readsEmptyValue(chart, settings, problem.message, file);
}

// Compares Ginkgo's report with the exceptions.

/** The part of Ginkgo's JSON report that matters here. */
export interface GinkgoReport {
  PreRunStats: { SpecsThatWillRun: number };
  SpecReports: readonly SpecReport[];
}

export interface SpecReport {
  /** "It" for a spec. Other nodes set up the suite. */
  LeafNodeType: string;
  ContainerHierarchyTexts: readonly string[] | null;
  LeafNodeText: string;
  State: string;
  Failure?: { Message: string };
}

export type Cluster = "up" | "kind";

export interface Exception {
  outcome: "fails" | "skips";
  /** Matches the spec's full name. */
  spec?: RegExp;
  /** Matches the failure, or the reason for which the spec skipped itself. */
  message: RegExp;
  /** Default: both. */
  cluster?: Cluster;
  reason: string;
}

export interface Circumstances {
  cluster: Cluster;
  allowsNoExceptions: boolean;
  /** Whether the run was meant to end by the clock. */
  isSample: boolean;
}

export interface Verdict {
  selected: number;
  passed: number;
  /** The number of specs that each exception explains. */
  explained: Map<Exception, number>;
  notRun: number;
  problems: string[];
}

const nameOf = ({ ContainerHierarchyTexts, LeafNodeText, LeafNodeType }: SpecReport): string =>
  [...(ContainerHierarchyTexts ?? []), LeafNodeText || LeafNodeType].join(" ");

/** A spec that was not selected, or whose turn never came, is skipped without a message. */
const hasNoResult = ({ State, Failure }: SpecReport): boolean =>
  State === "pending" || (State === "skipped" && !Failure?.Message);

const wasCutOff = ({ State, Failure }: SpecReport): boolean =>
  State === "timedout" && /suite timeout/i.test(Failure?.Message ?? "");

export function judge(
  { PreRunStats, SpecReports }: GinkgoReport,
  exceptions: readonly Exception[],
  { cluster, allowsNoExceptions, isSample }: Circumstances,
): Verdict {
  const selected = PreRunStats.SpecsThatWillRun;
  const verdict: Verdict = {
    selected,
    passed: 0,
    explained: new Map(),
    notRun: selected,
    problems: [],
  };
  for (const spec of SpecReports) {
    if (hasNoResult(spec) || wasCutOff(spec)) continue;
    const isSpec = spec.LeafNodeType === "It";
    if (isSpec) verdict.notRun--;
    if (spec.State === "passed") {
      if (isSpec) verdict.passed++;
      continue;
    }
    const outcome = spec.State === "skipped" ? "skips" : "fails";
    const name = nameOf(spec);
    const message = spec.Failure?.Message ?? "";
    const exception = exceptions.find(
      (each) =>
        each.outcome === outcome &&
        (each.cluster ?? cluster) === cluster &&
        (each.spec?.test(name) ?? true) &&
        each.message.test(message),
    );
    if (exception && !allowsNoExceptions)
      verdict.explained.set(exception, (verdict.explained.get(exception) ?? 0) + 1);
    else
      verdict.problems.push(
        `${name}\n    ${outcome}: ${message.replaceAll(/\s+/g, " ").slice(0, 400)}`,
      );
  }
  if (verdict.notRun > 0 && !isSample) verdict.problems.push(`${verdict.notRun} specs did not run`);
  if (verdict.passed === 0) verdict.problems.push("No spec passed");
  return verdict;
}

export function summary({ selected, passed, explained, notRun, problems }: Verdict): string {
  const rows = Array.from(
    explained,
    ([{ outcome, reason }, count]) => `${String(count).padStart(5)} ${outcome}: ${reason}`,
  );
  return [
    ...(rows.length > 0 ? ["Exceptions:", ...rows, ""] : []),
    ...(problems.length > 0
      ? ["Not explained:", ...problems.map((problem) => `  ${problem}`), ""]
      : []),
    `${passed} of ${selected} specs passed, ${notRun} did not run, and ${problems.length} results are not explained`,
  ].join("\n");
}

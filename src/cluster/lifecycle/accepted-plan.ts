// What every command that starts something does first: it makes the plan, and stops if that refuses.

import { SpecError } from "../../components/model/spec-error.ts";
import { installablePackages, installPackages } from "../doctor/packages.ts";
import { renderTable } from "../doctor/rules.ts";
import { type GatherOptions, gatherFacts } from "../facts/gather.ts";
import type { DataDir } from "../model/data-dir.ts";
import { isError, visible } from "../model/finding.ts";
import type { Facts, StartRequest } from "../plan/facts.ts";
import { START } from "../plan/findings.ts";
import { intentOf, type Start } from "../plan/intent.ts";
import { type Plan, planStart } from "../plan/plan.ts";

/** Takes a message with field paths in braces, as in a SpecError. */
export type Warn = (template: string) => void;

export interface Planned {
  facts: Facts;
  plan: Plan;
}

/** Makes the plan. If that begins with an installation, carries that out and plans again. */
export async function makePlan(
  dir: DataDir,
  request: StartRequest,
  options?: GatherOptions,
): Promise<Planned> {
  const facts = await gatherFacts(dir, request, options);
  const plan = planStart(facts);
  const [first] = plan.actions;
  if (first?.kind !== "install-packages") return { facts, plan };
  installPackages(installablePackages.filter(({ name }) => first.packages.includes(name)));
  return makePlan(dir, { ...request, hasInstalled: true }, options);
}

/**
 * Prints the plan's warnings and notes, and returns what its actions work on.
 * @throws SpecError with the plan's first error
 */
export function accept({ facts, plan }: Planned, warn: Warn): Start {
  const findings = visible(plan.findings);
  const error = findings.find(isError);
  // The command in the namespaces prints these.
  const isLeftToIt = plan.actions[0]?.kind === "enter-namespaces";
  const remarks = isLeftToIt ? [] : findings.filter(({ subject }) => subject === START);
  for (const { severity, message } of remarks) if (severity === "warning") warn(message);
  if (error) throw new SpecError(error.message);
  const rows = findings.filter(
    ({ severity, subject }) => severity === "warning" && subject !== START,
  );
  process.stdout.write(renderTable(rows));
  // Another cluster may still take a port, so a command that reserves says what it has got.
  const saysLater = facts.request.handOver ? undefined : "Reallocated";
  for (const { severity, code, message } of remarks)
    if (severity === "note" && code !== saysLater) process.stdout.write(`${message}\n`);
  return { ...facts, ...intentOf(facts) };
}

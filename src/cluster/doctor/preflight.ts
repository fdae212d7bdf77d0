// The preflight checks that `up` runs before it starts a node.

import { UsageError } from "../../api/options/usage-error.ts";
import type { DataDir } from "../model/data-dir.ts";
import { applyRules, canStart, renderChecks } from "./finding.ts";
import { installNodePackages, namespacesRefusal, noContainersError } from "./no-containers.ts";
import { nodeRules } from "./node-checks.ts";
import { gatherNodeFacts, type NodeFacts, type NodeRequirements } from "./node-facts.ts";
import { packagesOfNode } from "./packages.ts";

/**
 * Installs missing programs, runs the checks of `doctor` and prints their warnings. Throws
 * UsageError if no pod could start.
 */
export async function preflight(dir: DataDir, needs: NodeRequirements): Promise<NodeFacts> {
  await installNodePackages(packagesOfNode(needs.runtime, needs.wantsUserspace));
  const facts = await gatherNodeFacts(dir, needs);
  // The other failures follow from this one, and their remedies would not help.
  if (facts.namespacesError) throw noContainersError(namespacesRefusal(facts.namespacesError));
  const checks = applyRules(nodeRules, facts);
  const report = (state: string) => renderChecks(checks.filter((check) => check.state === state));
  if (!canStart(checks))
    throw new UsageError(`pods cannot run on this machine:\n${report("missing").trimEnd()}`);
  process.stdout.write(report("warning"));
  return facts;
}

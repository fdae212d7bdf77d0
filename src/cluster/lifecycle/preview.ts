// The decision for a start that does not follow in this process: for `doctor`, a dry run, or a
// service that its init system starts.

import { versionOf } from "../../components/model/features.ts";
import { checkNotHalfDeleted } from "../model/change.ts";
import { DataDir, isRunning } from "../model/data-dir.ts";
import { podCidrOf } from "../model/node-layout.ts";
import type { ResolvedSpec, SpecValues } from "../model/spec.ts";
import { checkMayChange } from "../model/sudo.ts";
import { checkUpgrade } from "../model/upgrade.ts";
import { changedKeys } from "../spec/changes.ts";
import { editsToIgnore } from "../spec/copies.ts";
import { resetLines } from "../spec/describe.ts";
import { pathsOf } from "../spec/files.ts";
import { resolveSpec } from "../spec/resolve.ts";
import { stoppedIn } from "./change-commands.ts";
import { checkServiceSpec, checkSpecForAnyMachine } from "./checks.ts";
import { Decision } from "./decision.ts";
import { chooseEdits } from "./edits.ts";
import { resolveLocalSpec } from "./launch.ts";
import type { LaunchOptions } from "./launch-options.ts";
import type { Start } from "./start-request.ts";
import { withStoredPaths } from "./up.ts";

/** What `up` would decide once the cluster is stopped. Throws a SpecError for an invalid request. */
export async function previewUp(
  dir: DataDir,
  given: SpecValues,
  { owner, kubeconfig }: Partial<LaunchOptions> = {},
): Promise<Decision> {
  const stored = dir.read();
  checkMayChange(stored);
  const request = await withStoredPaths(given, dir);
  const spec = resolveSpec(stored, request, stoppedIn(dir));
  const named = await pathsOf(request, "input");
  const restarts =
    isRunning(stored) && changedKeys({ nodeName: spec.nodeName, ...stored }, spec).length > 0;
  return new Decision({
    way: "up",
    dir: stored ? (await chooseEdits(dir, stored, named)).dir : dir,
    stored,
    spec,
    request,
    owner,
    kubeconfig,
    isPreview: true,
    replaced: restarts ? stored : undefined,
  }).run();
}

/** For a service that will replace the main process. Unless it is a preview, a refusal throws. */
export async function decideService(
  dir: DataDir,
  given: SpecValues,
  { isPreview, kubeconfig }: Pick<Start, "kubeconfig"> & { isPreview: boolean },
): Promise<Decision> {
  const stored = dir.read();
  checkNotHalfDeleted(dir);
  const request = await withStoredPaths(given, dir);
  const spec = resolveLocalSpec(dir, stored, request);
  // A service tries all edits, except at the first start of a restored cluster.
  const isRestored = stored?.restoredFrom !== undefined && stored.server === undefined;
  const named = await pathsOf(request, "input");
  const ignoredEdits = isRestored ? await editsToIgnore(stored, dir, "restore", named) : undefined;
  const decision = await new Decision({
    way: "service",
    dir: new DataDir(dir.path, { ignoredEdits }),
    stored,
    spec,
    request,
    isPreview,
    kubeconfig,
    replaced: isRunning(stored) ? stored : undefined,
  }).run();
  if (stored) decision.warnings.push(...resetLines(stored, spec));
  return decision;
}

/**
 * Like `decideService`, for a service that starts later or on another machine. It rejects only
 * what `up` would reject anywhere.
 */
export async function checkLaterServiceStart(dir: DataDir, request: SpecValues): Promise<string[]> {
  const stored = dir.read();
  if (stored && request.kubernetesVersion)
    checkUpgrade(versionOf(stored), request.kubernetesVersion, new Map());
  const spec = resolveSpec(stored, await withStoredPaths(request, dir), stoppedIn(dir));
  checkServiceSpec(spec);
  // Throws if the pod CIDR has no room for the last node.
  podCidrOf(spec.podCidr, spec.nodes - 1);
  const resets = stored ? resetLines(stored, spec) : [];
  return [...(await checkSpecForAnyMachine(dir, stored, spec, request)), ...resets];
}

/** For the node of separate components, whose own flags only each component knows. */
export function decideComponents(
  dir: DataDir,
  options: Pick<Start, "isPreview"> & { hasNode: boolean; allowUnenforcedLimits: boolean },
): Promise<Decision> {
  const stored = dir.read()!;
  const { isPreview = false, hasNode, allowUnenforcedLimits } = options;
  const runtime = hasNode ? "embedded" : "none";
  const spec = {
    ...stored,
    nodes: stored.nodes ?? 1,
    runtime,
    allowUnenforcedLimits,
  } as ResolvedSpec;
  return new Decision({ way: "components", dir, stored, spec, request: {}, isPreview }).run();
}

// The list of everything for which a start is refused. A start runs it before it changes anything,
// and `doctor` and the dry runs print its result.

import { UsageError } from "../../api/options/usage-error.ts";
import { SpecError } from "../../components/model/spec-error.ts";
import { FORMAT } from "../../migrations/format.ts";
import { checkKubeconfig } from "../credentials/kubeconfig/kubeconfig.ts";
import { renderChecks } from "../doctor/finding.ts";
import { distributionOf } from "../model/distribution.ts";
import { checkNetwork } from "../model/network-choice.ts";
import { checkMayChange } from "../model/sudo.ts";
import { isInClusterNamespaces, isRoot } from "../model/user.ts";
import { checkAllocation } from "./allocate.ts";
import {
  checkData,
  checkDirectories,
  checkLastKubeconfig,
  checkManifests,
  checkPlatform,
  checkRestartable,
  checkServiceSpec,
  checkSettings,
  checkStoreFiles,
  checkVersion,
} from "./checks.ts";
import {
  checkFirewall,
  checkHostPorts,
  checkIsolation,
  checkJoin,
  checkNode,
  checkProxyMode,
  checkRootless,
} from "./machine-checks.ts";
import { checkWorkerArguments } from "./node-arguments.ts";
import {
  checkCorefile,
  checkIngresses,
  checkOtherMachines,
  checkPolicies,
} from "./object-checks.ts";
import { checkFormat } from "./openable.ts";
import type { Findings, Start } from "./start-request.ts";

/**
 * "request" also holds for a cluster that already runs. A start in namespaces runs "machine" before
 * it enters them, and "nodes" inside.
 */
type Stage = "request" | "machine" | "nodes";

interface StartCheck {
  stage: Stage;
  applies(start: Start): boolean;
  /** Changes nothing. Throws a UsageError, with the remedy, to refuse. */
  run(start: Start, findings: Findings): unknown;
}

const check = (
  stage: Stage,
  applies: StartCheck["applies"],
  run: StartCheck["run"],
): StartCheck => ({
  stage,
  applies,
  run,
});

type Condition = StartCheck["applies"];

const hasNode: Condition = ({ spec }) => spec.runtime !== "none";
const isWorker: Condition = ({ way }) => way === "worker";
/** Whether kubun runs the control plane from the spec. */
const isCluster: Condition = ({ way }) => way === "up" || way === "service";
const servesPods: Condition = (start) => isCluster(start) && hasNode(start);
const isIsolated: Condition = ({ spec }) => Boolean(spec.isolateNodes) && !isInClusterNamespaces();
/** A cluster in namespaces of its own is closed by them. */
const needsGuard: Condition = (start) =>
  hasNode(start) &&
  start.way !== "components" &&
  isRoot() &&
  !start.spec.isolateNodes &&
  !isInClusterNamespaces();
/** A new owner gets a kubeconfig of their own. */
const keepsKubeconfig: Condition = (start) =>
  isCluster(start) &&
  start.stored !== undefined &&
  !start.kubeconfig &&
  !start.owner &&
  !isInClusterNamespaces();
const isConversion: Condition = ({ stored }) => stored !== undefined && stored.format < FORMAT;
/** The start finds this out itself, while it resolves or reserves. */
const isAhead: Condition = (start) => Boolean(start.isPreview) || start.way === "service";
/** The start goes on, so that the user can repair the cluster, and then fails. */
const isPreview: Condition = (start) => Boolean(start.isPreview) && isCluster(start);

/** In the order in which they run. test/e2e/support/refusals/ has cases for each. */
const startChecks = {
  access: check("request", isCluster, ({ stored }) => checkMayChange(stored)),
  platform: check("request", isCluster, ({ spec, owner }) => checkPlatform(spec, owner)),
  service: check(
    "request",
    ({ way }) => way === "service",
    ({ spec }) => checkServiceSpec(spec),
  ),
  kubeconfig: check(
    "request",
    isCluster,
    ({ kubeconfig }) => kubeconfig && checkKubeconfig(kubeconfig),
  ),
  format: check(
    "machine",
    (start) => isConversion(start) && start.way !== "components",
    checkFormat,
  ),
  version: check("machine", (start) => isCluster(start) && isAhead(start), checkVersion),
  settings: check("machine", isCluster, checkSettings),
  arguments: check("machine", isWorker, checkWorkerArguments),
  join: check("machine", isWorker, checkJoin),
  rootless: check("machine", (start) => servesPods(start) && !isRoot(), checkRootless),
  isolation: check("machine", (start) => isIsolated(start) && isRoot(), checkIsolation),
  directories: check("machine", () => !isInClusterNamespaces(), checkDirectories),
  "last kubeconfig": check("machine", keepsKubeconfig, checkLastKubeconfig),
  ports: check("machine", (start) => isCluster(start) && !isInClusterNamespaces(), checkHostPorts),
  restart: check("nodes", ({ replaced }) => replaced !== undefined, checkRestartable),
  data: check("nodes", isCluster, checkData),
  etcd: check("nodes", isPreview, checkStoreFiles),
  node: check("nodes", hasNode, checkNode),
  "kube-proxy": check(
    "nodes",
    (start) => hasNode(start) && start.way !== "components",
    checkProxyMode,
  ),
  policies: check("nodes", (start) => hasNode(start) && start.way !== "components", checkPolicies),
  firewall: check("nodes", needsGuard, checkFirewall),
  "pod network": check(
    "nodes",
    (start) => hasNode(start) && isRoot(),
    ({ spec }) => checkNetwork(spec),
  ),
  networks: check("nodes", (start) => !isWorker(start) && isAhead(start), checkAllocation),
  "other machines": check("nodes", isCluster, checkOtherMachines),
  Corefile: check("nodes", servesPods, checkCorefile),
  Ingresses: check(
    "nodes",
    (start) => servesPods(start) && (isConversion(start) || isPreview(start)),
    checkIngresses,
  ),
  "node files": check(
    "nodes",
    (start) => isPreview(start) || (isConversion(start) && start.replaced !== undefined),
    async ({ dir, stored }) =>
      stored && (await distributionOf(stored)).settings.checkFiles(dir, stored),
  ),
  manifests: check("nodes", isPreview, checkManifests),
} satisfies Record<string, StartCheck>;

export type CheckName = keyof typeof startChecks;

export class Decision implements Findings {
  readonly start: Start;
  spec: Findings["spec"];
  rows: Findings["rows"] = [];
  warnings: string[] = [];
  notes: string[] = [];
  refusals: Findings["refusals"] = [];
  facts: Findings["facts"];

  constructor(start: Start) {
    this.start = start;
    this.spec = start.spec;
  }

  /**
   * Runs the checks of a stage, or all. A preview collects the refusals.
   * @throws UsageError the first refusal of a start
   */
  async run(stage?: Stage): Promise<this> {
    for (const [name, each] of Object.entries(startChecks)) {
      if ((stage && each.stage !== stage) || !each.applies(this.start)) continue;
      try {
        await each.run(this.start, this);
      } catch (error) {
        if (!this.start.isPreview) throw error;
        // Another error is the consequence of an earlier refusal, such as of an unreadable file.
        if (!(error instanceof UsageError) && this.refusals.length === 0) throw error;
        if (error instanceof UsageError) this.refuse(name, error);
      }
    }
    return this;
  }

  refuse(name: string, error: UsageError): void {
    if (!this.refusals.some((earlier) => earlier.error.message.includes(error.message)))
      this.refusals.push({ check: name, error });
  }

  /** Prints the warnings about the machine that are new since the last call, and are no notes. */
  printRows(): void {
    const rows = this.rows
      .splice(0)
      .filter(isWarning)
      .filter(({ message }) => !this.notes.some((note) => message.includes(note)));
    process.stdout.write(renderChecks(rows));
  }

  /** Throws a UsageError with every refusal, if there is one. */
  throwRefusals(): void {
    const errors = this.refusals.map(({ error }) => error);
    if (errors.length > 1) throw new SpecError(errors.map(templateOf).join("\n"));
    if (errors[0]) throw errors[0];
  }
}

const isWarning = ({ state }: Findings["rows"][number]): boolean => state === "warning";

export const templateOf = (error: UsageError): string =>
  error instanceof SpecError ? error.template : error.message;

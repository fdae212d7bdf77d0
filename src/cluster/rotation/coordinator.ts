// Coordinates a rotation on all machines. It stores nothing: after a kill, another run resumes from
// the machines' state.

import { randomUUID, X509Certificate } from "node:crypto";
import type * as core from "../../api/gen/core/v1.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import { ROTATION_BEGUN_KEY, ROTATION_KEY, settingsConfigMap } from "../../api/rules/node-join.ts";
import { FAKE_NODE_ANNOTATION } from "../../api/rules/well-known.ts";
import { StatusError } from "../../api/status.ts";
import type { RestConfig } from "../../client/http.ts";
import { configMaps, nodes, pods } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { realClock, wait } from "../../platform/time/clock.ts";
import { pollUntil, retry } from "../../platform/time/wait.ts";
import { adminApi } from "../control-plane/machines/admin.ts";
import { readMachineRecords } from "../control-plane/machines/records.ts";
import { Pki } from "../credentials/pki.ts";
import { allBootstrapTokens } from "../credentials/tokens/secrets.ts";
import { caHashOf } from "../credentials/tokens/text.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import { distributionOf } from "../model/distribution.ts";
import { nodeName } from "../model/node-layout.ts";
import { remedy } from "../model/remedy.ts";
import { updateSecrets } from "../spec/encryption.ts";
import { dryRunRotation, usesServiceAccounts } from "./dry-run.ts";
import { type ClusterKeys, generateKeys } from "./keys.ts";
import type { MachineReport, RotationRequest } from "./messages.ts";
import {
  KeyExchange,
  parseMessage,
  REPORT_ANNOTATION,
  reportKey,
  signMessage,
  verifyMessage,
} from "./messages.ts";
import {
  clearNodeReports,
  externalCredentials,
  publishCas,
  remainingCredentials,
  resetLegacyTokens,
  revokeJoinTokens,
} from "./objects.ts";
import { nextStep, type Stage } from "./plan.ts";

/**
 * In milliseconds: the polling interval, the timeout for a machine's first report, and the timeout
 * for a machine's restart.
 */
const INTERVAL = 300;
const FIRST_REPORT_TIMEOUT = 30_000;
const RESTART_TIMEOUT = 300_000;

const target = { ...configMaps, ...settingsConfigMap };

const actions: Record<Stage, string> = {
  trust: "adding the new keys",
  switch: "switching to the new keys",
  retire: "removing the old keys",
};

type Machine = MachineReport & { isControlPlane: boolean };

export interface RotationOptions {
  /**
   * The names of etcd's members. They are needed because a member that is still joining has no
   * machine record in the API yet.
   */
  members: readonly string[];
  /** Milliseconds that running pods get to read their new tokens. */
  gracePeriod: number;
  keepsExternal: boolean;
  print(line: string): void;
}

/**
 * Whether to retry a request. Restarts cause transient errors, and so does a certificate that is
 * being replaced.
 */
const isRetriable = (error: unknown): boolean =>
  !(
    error instanceof UsageError ||
    (error instanceof StatusError && [400, 403, 422].includes(error.code))
  );

export class Rotation {
  readonly #dir: DataDir;
  readonly #cluster: ClusterFile;
  readonly #options: RotationOptions;
  readonly #id = randomUUID();
  readonly #keys: ClusterKeys;
  /** PEM of the CAs that may sign a report. */
  readonly #signers: string;

  constructor(dir: DataDir, cluster: ClusterFile, options: RotationOptions) {
    const pki = Pki.open(dir.file("pki"));
    const { subject, issuer } = new X509Certificate(pki.ca.cert);
    if (subject !== issuer || !/^CN=kubernetes(-\w{8})?$/.test(subject))
      throw new UsageError(
        `kubun did not create the CA in ${dir.file("pki")}, and does not replace it`,
      );
    this.#dir = dir;
    this.#cluster = cluster;
    this.#options = options;
    this.#keys = generateKeys(pki);
    this.#signers = pki.caBundle + this.#keys.ca.cert;
  }

  /**
   * Resolves with the credentials that the user must still replace. An error says which state the
   * cluster is in.
   */
  async run(): Promise<string[]> {
    const external = await this.#call((api) => externalCredentials(api, this.#cluster));
    if (external.length > 0 && !this.#options.keepsExternal)
      throw new UsageError(
        `kubun cannot replace ${external.join("; ")}: ${remedy("rotate --keep-external")} replaces all other keys`,
      );
    await this.#dryRun();
    const earlierTokens = await this.#call(allBootstrapTokens);
    await this.#call((api) => api.patch(target, "merge", { data: this.#request({}) }));
    const machines = await this.#awaitReports([], FIRST_REPORT_TIMEOUT).catch(
      async (error: Error) => {
        await this.#deleteRequest();
        throw new UsageError(`${error.message}\nNo key was changed.`);
      },
    );
    await this.#replaceKeys(machines).catch((error: Error) => {
      throw new Error(
        `${error.message}\nThe rotation is unfinished, and old keys may still be valid: run ${this.#retryCommand()} again.`,
      );
    });
    return [
      ...external,
      ...(await this.#call((api) => remainingCredentials(api, this.#cluster, earlierTokens))),
    ];
  }

  #retryCommand(): string {
    return remedy(this.#options.keepsExternal ? "rotate --keep-external" : "rotate");
  }

  async #dryRun(): Promise<void> {
    const controlPlanes = await this.#call((api) => this.#controlPlaneNames(api));
    const nodeNames = (await this.#call(realNodes)).map(({ metadata }) => metadata.name!);
    // kubeadm's manifest sets --use-service-account-credentials.
    const { readsManifests } = (await distributionOf(this.#cluster)).controlPlane(this.#dir);
    const writes = {
      keys: this.#keys,
      rewritesSecrets: this.#cluster.encryptionKey !== undefined,
      workers: nodeNames.filter((name) => !controlPlanes.has(name)),
      usesServiceAccounts: await usesServiceAccounts(this.#cluster, readsManifests),
    };
    await dryRunRotation(
      (work, impersonate) => this.#call(work, impersonate),
      writes,
      this.#retryCommand(),
    );
  }

  async #controlPlaneNames(api: ApiTransport): Promise<Set<string>> {
    const records = await readMachineRecords(api);
    return new Set([nodeName(this.#cluster, 0), ...records.keys(), ...this.#options.members]);
  }

  async #replaceKeys(machines: Machine[]): Promise<void> {
    const newCa = caHashOf(this.#keys.ca.cert);
    await this.#write({ [ROTATION_BEGUN_KEY]: new Date().toISOString() });
    await this.#call(revokeJoinTokens);
    let previousStage = "";
    for (let step = nextStep(machines, newCa); step; step = nextStep(machines, newCa)) {
      const { stage } = step;
      if (stage === "retire" && previousStage !== stage) await this.#migrateObjects();
      previousStage = stage;
      this.#options.print(
        `${actions[stage]} on ${step.machines.map(({ name }) => name).join(", ")}`,
      );
      await this.#write(
        this.#request(
          Object.fromEntries(
            step.machines.map((machine) => [machine.name, this.#signCommand(stage, machine)]),
          ),
        ),
      );
      machines = await this.#awaitReports(step.machines, RESTART_TIMEOUT);
    }
    await this.#call((api) => publishCas(api, this.#keys));
    await this.#deleteRequest({ [ROTATION_BEGUN_KEY]: null });
  }

  /**
   * Runs when every API server signs and encrypts with the new keys, and still accepts the old
   * ones.
   */
  async #migrateObjects(): Promise<void> {
    const { gracePeriod, print } = this.#options;
    await this.#call(resetLegacyTokens);
    if (this.#cluster.encryptionKey) {
      print("rewriting all Secrets");
      await this.#call(updateSecrets);
    }
    const running = await this.#call((api) =>
      api.list(pods, { fieldSelector: "status.phase=Running" }),
    );
    if (gracePeriod === 0 || running.items.length === 0) return;
    print(`waiting ${gracePeriod / 1000} s for pods to read their new tokens`);
    await wait(realClock, gracePeriod);
  }

  #signCommand(stage: Stage, { publicKey: recipient, isControlPlane }: Machine): string {
    const keys = isControlPlane ? new KeyExchange().seal(this.#keys, recipient) : undefined;
    return signMessage(
      { recipient, stage, ca: this.#keys.ca.cert, keys },
      Pki.open(this.#dir.file("pki")).ca.key,
    );
  }

  #request(orders: RotationRequest["orders"]): Record<string, string> {
    return { [ROTATION_KEY]: JSON.stringify({ id: this.#id, orders } satisfies RotationRequest) };
  }

  /**
   * Waits for a report from every machine. For a machine in `restarting`, the report must come from
   * the restarted process.
   */
  async #awaitReports(restarting: readonly Machine[], timeout: number): Promise<Machine[]> {
    let unresponsive: string[] = [];
    const collect = async (): Promise<Machine[] | false> => {
      const reports = await this.#call((api) => this.#readReports(api));
      const failed = reports.values().find((report) => report?.failure);
      if (failed)
        throw new Error(`machine ${failed.name} cannot replace its keys: ${failed.failure}`);
      const isCurrent = (report?: Machine) =>
        report && !restarting.some(({ publicKey }) => publicKey === report.publicKey);
      unresponsive = [...reports.keys()].filter((name) => !isCurrent(reports.get(name)));
      return unresponsive.length === 0 && ([...reports.values()] as Machine[]);
    };
    const machines = await pollUntil(collect, { interval: INTERVAL, timeout });
    if (machines) return machines;
    const other = unresponsive.find((name) => name !== nodeName(this.#cluster, 0));
    const removal = other ? `, or run ${remedy(`machines remove ${other}`)} if it is gone` : "";
    throw new Error(
      `no response from ${unresponsive.join(", ")}: start this version of kubun there${removal}`,
    );
  }

  /** Returns the reports by machine, with undefined for one that has not answered this run. */
  async #readReports(api: ApiTransport): Promise<Map<string, Machine | undefined>> {
    const [{ data = {} }, controlPlanes, all] = await Promise.all([
      this.#read(api),
      this.#controlPlaneNames(api),
      realNodes(api),
    ]);
    const reports = new Map<string, Machine | undefined>();
    const add = (name: string, report: MachineReport | undefined, isControlPlane: boolean) =>
      reports.set(
        name,
        report?.id === this.#id && report.name === name ? { ...report, isControlPlane } : undefined,
      );
    for (const name of controlPlanes)
      add(name, verifyMessage(data[reportKey(name)], this.#signers), true);
    const knownNodes = new Set(
      [...reports].flatMap(([name, report]) => [name, ...(report?.nodes ?? [])]),
    );
    for (const { metadata } of all)
      if (!knownNodes.has(metadata.name!))
        add(metadata.name!, parseMessage(metadata.annotations?.[REPORT_ANNOTATION]), false);
    return reports;
  }

  async #read(api: ApiTransport): Promise<core.ConfigMap> {
    const configMap = await api.get<core.ConfigMap>(target);
    if (parseMessage<RotationRequest>(configMap.data?.[ROTATION_KEY])?.id === this.#id)
      return configMap;
    throw new UsageError("another 'kubun rotate' has taken over");
  }

  /**
   * Writes only while the request is this run's, so that the stage commands of two runs never mix.
   */
  async #write(data: Record<string, string | null>): Promise<void> {
    await this.#call(async (api) => {
      const { resourceVersion } = (await this.#read(api)).metadata;
      await api.patch(target, "merge", { metadata: { resourceVersion }, data });
    });
  }

  /** Deletes the request and the reports. */
  async #deleteRequest(more: Record<string, null> = {}): Promise<void> {
    const { data = {} } = await this.#call((api) => this.#read(api));
    await this.#call(async (api) => {
      const reporters = (await realNodes(api)).flatMap(({ metadata }) =>
        metadata.annotations?.[REPORT_ANNOTATION] ? metadata.name! : [],
      );
      await clearNodeReports(api, reporters);
    });
    const reports = Object.keys(data).filter((key) => key.startsWith(reportKey("")));
    await this.#write({
      ...Object.fromEntries([ROTATION_KEY, ...reports].map((key) => [key, null])),
      ...more,
    });
  }

  /** Each attempt reads the administrator's certificate again, which the rotation replaces too. */
  #call<T>(
    work: (api: ApiTransport) => Promise<T>,
    impersonate?: RestConfig["impersonate"],
  ): Promise<T> {
    const attempt = async (): Promise<T> => {
      using api = adminApi(
        this.#dir,
        this.#cluster,
        [this.#dir.read()!.server!],
        undefined,
        impersonate,
      );
      return await work(api);
    };
    return retry(attempt, { interval: INTERVAL, timeout: RESTART_TIMEOUT, isRetriable });
  }
}

/** The nodes that have a kubelet. */
const realNodes = async (api: ApiTransport): Promise<readonly core.Node[]> =>
  (await api.list<core.Node>(nodes)).items.filter(
    ({ metadata, status }) =>
      status?.nodeInfo?.kubeletVersion &&
      metadata.annotations?.[FAKE_NODE_ANNOTATION] === undefined,
  );

// A machine's part in a rotation: it reports the keys that it runs with, writes the new keys that
// the coordinator sends, and restarts.

import type * as core from "../../api/gen/core/v1.ts";
import { ROTATION_KEY, settingsConfigMap } from "../../api/rules/node-join.ts";
import { Informer } from "../../client/informer.ts";
import { configMaps, nodes } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { findIssuer, type KeyPair } from "../../platform/crypto/certificate.ts";
import { FailureLog } from "../../platform/failure-log.ts";
import { logger } from "../../platform/log.ts";
import { pollUntil, retry } from "../../platform/time/wait.ts";
import type { Pki } from "../credentials/pki.ts";
import { caHashesOf, caHashOf } from "../credentials/tokens/text.ts";
import { diskProblems, stateProblems } from "../health/data-dir.ts";
import type { DataDir } from "../model/data-dir.ts";
import { nodeHomes, nodeName } from "../model/node-layout.ts";
import { requestRestart } from "../processes/restart.ts";
import { writeControlPlaneKeys, writeWorkerCa } from "./keys.ts";
import type { MachineReport, RotationRequest, StageCommand } from "./messages.ts";
import {
  KeyExchange,
  parseMessage,
  REPORT_ANNOTATION,
  reportKey,
  signMessage,
  verifyMessage,
} from "./messages.ts";

const log = logger("kubun");

/** The polling interval while a rotation request exists, in milliseconds. */
const INTERVAL = 200;
/**
 * Certificate renewal is retried, because the control planes have just restarted, and may be
 * electing a leader.
 */
const renewalRetries = { interval: 5000, timeout: 120_000 };

interface Role {
  name: string;
  api: ApiTransport;
  /**
   * PEM of the CAs that this process started with, and of the one that has issued its certificates.
   */
  trusted: string;
  issuer: string;
  publish(report: MachineReport): Promise<unknown>;
  apply(command: StageCommand, exchange: KeyExchange): Promise<void>;
}

export const controlPlaneRole = (
  dir: DataDir,
  name: string,
  api: ApiTransport,
  { ca, caBundle }: Pki,
): Role => ({
  name,
  api,
  trusted: caBundle,
  issuer: ca.cert,
  publish: (report) =>
    api.patch({ ...configMaps, ...settingsConfigMap }, "merge", {
      data: { [reportKey(name)]: signMessage(report, ca.key) },
    }),
  apply: async ({ stage, keys }, exchange) =>
    writeControlPlaneKeys(dir, stage, exchange.unseal(keys!)),
});

interface WorkerIdentity {
  nodeName: string;
  ca: string;
  kubelet: ApiTransport;
  agent: ApiTransport;
  certificates: readonly { current: KeyPair }[];
  renewAll(): Promise<void>;
}

export function workerRole(dir: DataDir, identity: WorkerIdentity): Role {
  const { nodeName: name, ca: trusted, certificates } = identity;
  return {
    name,
    api: identity.agent,
    trusted,
    // After an interrupted renewal, the certificates have different issuers. Report the oldest
    // issuer.
    issuer: findIssuer(trusted, ...certificates.map(({ current }) => current.cert)) ?? trusted,
    publish: (report) =>
      identity.kubelet.patch({ ...nodes, name }, "merge", {
        metadata: { annotations: { [REPORT_ANNOTATION]: JSON.stringify(report) } },
      }),
    async apply({ stage, ca }) {
      if (stage !== "switch") return writeWorkerCa(dir, stage, ca);
      await retry(() => identity.renewAll(), renewalRetries);
      if (!certificates.every(({ current }) => findIssuer(ca, current.cert)))
        throw new Error("its new certificates are not from the new CA");
    },
  };
}

/** Start this once the machine is ready, because its report implies readiness. */
export class RotationParticipant {
  readonly name = "rotation";
  readonly #failureLog = new FailureLog({ log, recovery: "Answered the rotation request" });
  readonly #dir: DataDir;
  readonly #role: Role;
  readonly #informer: Informer<core.ConfigMap>;
  readonly #abort = new AbortController();
  #exchange: KeyExchange | undefined;
  #polling: Promise<unknown> | undefined;
  #report: MachineReport | undefined;
  #published: MachineReport | undefined;

  constructor(dir: DataDir, role: Role) {
    const { namespace, name } = settingsConfigMap;
    this.#dir = dir;
    this.#role = role;
    this.#informer = new Informer(role.api, configMaps, {
      namespace,
      fieldSelector: `metadata.name=${name}`,
    });
  }

  async start(): Promise<void> {
    const startPolling = (): void => {
      this.#polling ??= pollUntil(() => this.#sync(), {
        interval: INTERVAL,
        signal: this.#abort.signal,
      }).finally(() => {
        this.#polling = undefined;
      });
    };
    this.#informer.on({ add: startPolling, update: startPolling });
    this.#informer.start();
  }

  notReady(): undefined {}

  async stop(): Promise<void> {
    this.#abort.abort();
    await this.#informer.stop();
  }

  /** Returns true when there is no request. */
  async #sync(): Promise<boolean> {
    const request = parseMessage<RotationRequest>(
      this.#informer.lister.list()[0]?.data?.[ROTATION_KEY],
    );
    if (!request || this.#abort.signal.aborted) return true;
    await this.#handleRequest(request).then(
      () => this.#failureLog.succeeded(),
      (error: unknown) =>
        this.#failureLog.failed("Failed to answer a rotation request; will retry", error),
    );
    return false;
  }

  async #handleRequest({ id, orders }: RotationRequest): Promise<void> {
    const role = this.#role;
    this.#exchange ??= new KeyExchange();
    if (this.#report?.id !== id) this.#report = this.#buildReport(id, this.#exchange);
    if (this.#published !== this.#report) await role.publish(this.#report);
    this.#published = this.#report;
    const command = verifyMessage<StageCommand>(orders[role.name], role.trusted);
    if (this.#report.failure || command?.recipient !== this.#exchange.publicKey) return;
    try {
      await role.apply(command, this.#exchange);
      this.#abort.abort();
      requestRestart(`the stage "${command.stage}" of a key rotation`);
    } catch (error) {
      this.#report = { ...this.#report, failure: (error as Error).message };
    }
  }

  #buildReport(id: string, { publicKey }: KeyExchange): MachineReport {
    const { name, trusted, issuer } = this.#role;
    const cluster = this.#dir.read()!;
    const nodes = nodeHomes(this.#dir, cluster).map(({ index }) => nodeName(cluster, index));
    // With any of these problems, the process could not restart.
    const problems = [
      ...diskProblems(this.#dir),
      ...stateProblems(this.#dir, cluster, true, Date.now()),
    ];
    const failure = problems.find(({ severity }) => severity === "error")?.message;
    return {
      id,
      name,
      nodes,
      publicKey,
      trusted: caHashesOf(trusted),
      issuer: caHashOf(issuer),
      failure,
    };
  }
}

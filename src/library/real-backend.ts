// A cluster whose nodes run containers. It has processes of its own, and is reached over HTTPS.

import { readFileSync } from "node:fs";
import { join } from "node:path";
import {
  checkFaultRule,
  type FaultRule,
  type InjectedFault,
  messageOfRule,
  ruleOfMessage,
} from "../client/fault-rule.ts";
import { HttpTransport, type RestConfig } from "../client/http.ts";
import { loadKubeconfig } from "../client/kubeconfig.ts";
import { podAccessOf } from "../client/kubeconfig-connection.ts";
import { OffsetClock } from "../client/offset-clock.ts";
import type { PodAccess } from "../client/pod-access.ts";
import { printWarning } from "../client/server-warnings.ts";
import type { Services } from "../client/services.ts";
import { flagsOfValues } from "../cluster/spec/changes.ts";
import { issueCertificate } from "../platform/crypto/certificate.ts";
import { Code, RpcError } from "../rpc/model/types.ts";
import type { Backend, ClusterOptions } from "./backend.ts";
import { LocalUrls } from "./local-urls.ts";
import { clusterOptionRules } from "./options.ts";
import { TemporaryCluster } from "./temporary-cluster.ts";

const DAY = 86_400_000;

class MachineClock extends OffsetClock {
  override async advanceWith(): Promise<void> {
    throw new Error("clock.advance needs `simulated: true`: real pods keep the machine's time");
  }
}

const kubeconfigOf = ({ dataDir }: TemporaryCluster): string => join(dataDir, "admin.kubeconfig");

export class RealBackend implements Backend {
  readonly clock: OffsetClock = new MachineClock();
  readonly cluster: TemporaryCluster;
  readonly urls: LocalUrls;
  readonly #config: RestConfig;
  /** By the JSON of the user and the groups. */
  readonly #transports = new Map<string, HttpTransport>();
  #services: Promise<Services> | undefined;

  private constructor(cluster: TemporaryCluster, config: RestConfig) {
    this.cluster = cluster;
    this.#config = config;
    // As a component, so that injected faults do not affect a URL.
    const api = this.transport("system:kubun:urls", "system:masters");
    this.urls = new LocalUrls(api, cluster.dataDir);
  }

  /** @param flags those of `kubun run` */
  static async start(flags: readonly string[]): Promise<RealBackend> {
    const cluster = await TemporaryCluster.start(flags);
    try {
      return new RealBackend(cluster, await loadKubeconfig(kubeconfigOf(cluster)));
    } catch (error) {
      await cluster.delete();
      throw error;
    }
  }

  /** Each user has a certificate, because a transport can impersonate only one group. */
  transport(user: string, ...groups: string[]): HttpTransport {
    return this.#transports.getOrInsertComputed(JSON.stringify([user, groups]), () => {
      const read = (name: string): string =>
        readFileSync(join(this.cluster.dataDir, "pki", name), "utf8");
      const keyPair = issueCertificate(
        {
          commonName: user,
          organizations: groups,
          usages: ["clientAuth"],
          notBefore: new Date(Date.now() - DAY),
          notAfter: new Date(Date.now() + 365 * DAY),
        },
        { cert: read("ca.crt"), key: read("ca.key") },
      );
      // A test cannot act on a warning about the library's own requests.
      const onWarning = /^(system:)?kubun:/.test(user) ? undefined : printWarning;
      const options = { userAgent: "kubun", bigInts: true, onWarning };
      return new HttpTransport({ ...this.#config, ...keyPair }, options);
    });
  }

  podAccess(user: string, ...groups: string[]): PodAccess {
    return podAccessOf(this.transport(user, ...groups));
  }

  async kubeconfig(): Promise<string> {
    return kubeconfigOf(this.cluster);
  }

  async serveWebhooks(): Promise<void> {
    throw new Error(
      "install needs `simulated: true`: with real pods, build the operator's image and apply its manifests",
    );
  }

  async #faults(): Promise<Services["faults"]> {
    this.#services ??= import("../client/services.ts").then(({ servicesOf }) =>
      servicesOf(this.#config),
    );
    return (await this.#services).faults;
  }

  async addFault(rule: FaultRule): Promise<InjectedFault> {
    checkFaultRule(rule);
    const { id, hits, warnings } = await (await this.#faults()).add(messageOfRule(rule));
    for (const warning of warnings?.messages ?? []) printWarning(warning);
    return { id, rule, hits };
  }

  async listFaults(): Promise<InjectedFault[]> {
    const { faults } = await (await this.#faults()).list({});
    return faults.map(({ id, rule, hits }) => ({ id, rule: ruleOfMessage(rule!), hits }));
  }

  async removeFault(id: number): Promise<void> {
    await (await this.#faults()).remove({ id }).catch((error: unknown) => {
      if (!(error instanceof RpcError && error.code === Code.NotFound)) throw error;
    });
  }

  async clearFaults(): Promise<void> {
    await (await this.#faults()).clear({});
  }

  clone(): Promise<RealBackend> {
    return RealBackend.start([`--from=${this.cluster.dataDir}`]);
  }

  async stop(): Promise<void> {
    this.urls.close();
    (await this.#services)?.[Symbol.dispose]();
    for (const transport of this.#transports.values()) transport.close();
    await this.cluster.delete();
  }
}

/** Like `startBackend` in in-process.ts, for real nodes. */
export function startBackend(options: ClusterOptions): Promise<Backend> {
  const {
    simulated: _,
    from,
    args = [],
    stages,
    strict,
    skipSimulatedWebhooks,
    ...values
  } = options;
  for (const [name, value] of Object.entries({ stages, strict, skipSimulatedWebhooks }))
    if (value !== undefined) throw new RangeError(`${name} needs \`simulated: true\``);
  const source = from === undefined ? [] : [`--from=${from}`];
  const unknown = Object.keys(values).find((name) => !(name in clusterOptionRules.types));
  if (unknown)
    throw new TypeError(
      `Cluster.start: unknown option "${unknown}": pass flags of 'kubun run' in \`args\`, such as ["--ingress-class=nginx"]`,
    );
  return RealBackend.start([...flagsOfValues(values), ...source, ...args]);
}

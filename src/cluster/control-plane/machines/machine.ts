// Lets other control plane machines join a cluster from `up`. It is dormant until
// `kubun token create --control-plane` writes membership.json, and then admits peers without a
// restart.

import { setTimeout as delay } from "node:timers/promises";
import { deepEqual } from "../../../api/equal.ts";
import type * as discovery from "../../../api/gen/discovery/v1.ts";
import { pingStore } from "../../../client/etcd/ping.ts";
import type { StoreClient } from "../../../client/etcd/store-client.ts";
import { endpointSlices } from "../../../client/resources.ts";
import type { ApiTransport } from "../../../client/transport.ts";
import type { Component } from "../../../platform/component.ts";
import { directFetch } from "../../../platform/http/direct-fetch.ts";
import { logger } from "../../../platform/log.ts";
import { waitAtMost } from "../../../platform/time/wait.ts";
import { tlsTrustOptions } from "../../../platform/tls-trust.ts";
import type { Store } from "../../../store/mod.ts";
import { fetchSettings, publishApiNames } from "../../credentials/tokens/published.ts";
import { DNS_SERVICE_NAME, type DnsEndpoint } from "../../model/dns-slice.ts";
import type { Problem } from "../../model/problems.ts";
import type { MemberStatus } from "../../processes/status-socket.ts";
import { SLICE_SELECTOR } from "./dns-slices.ts";
import { memberProblems, versionProblems } from "./member-status.ts";
import {
  electionIdentity,
  type Membership,
  readMembership,
  writeMembership,
} from "./membership.ts";
import { RecordReconciler, syncDnsSlices } from "./record-reconciler.ts";
import {
  deleteRecord,
  httpsUrl,
  type MachineRecord,
  type MachineRecords,
  readMachineRecords,
} from "./records.ts";
import type { StoreMember, StoreMemberOptions } from "./store-member.ts";

const log = logger("kubun");

/** Milliseconds between two checks for membership.json. */
const POLL_INTERVAL = 1000;
/** The timeout of the health checks that `status` makes, in milliseconds. */
const STATUS_TIMEOUT = 3000;
/** The timeout for removing this machine's DNS endpoint during shutdown, in milliseconds. */
const WITHDRAW_TIMEOUT = 1000;

export interface MachineOptions extends StoreMemberOptions {
  /** Whether this machine joined the cluster, rather than created it. */
  hasJoined: boolean;
  /** The API server's port. */
  port: number;
  /** The API server's address among the endpoints of the `kubernetes` Service. */
  endpoint: string;
  /** PEM of the cluster's CA certificate. */
  ca: string;
  /** Returns the PEM of the API server's current certificate. */
  apiCertificate(): string;
  /** The API, with administrator credentials. */
  api: ApiTransport;
  client: StoreClient;
  /**
   * The built-in etcd: `standalone` if it started standalone, `member` if it started with peers.
   * Both are absent with an external etcd.
   */
  store: { standalone?: Store; member?: StoreMember };
  fence: Component;
  /** The Kubernetes version. */
  version: string;
  hasEncryptionKey: boolean;
  /** Makes the controllers and the scheduler depend on leader election. Idempotent. */
  enableLeaderElection(identity: string): Promise<void>;
}

export class ControlPlaneMachine implements Component {
  readonly name = "control plane machine";
  #options: MachineOptions;
  #member: StoreMember | undefined;
  #recordReconciler: RecordReconciler | undefined;
  #dns: DnsEndpoint | undefined;
  #poll: ReturnType<typeof setTimeout> | undefined;
  #stopping: Promise<void> | undefined;

  constructor(options: MachineOptions) {
    this.#options = options;
    this.#member = options.store.member;
  }

  /** Changes the machine's address. Allowed only while the machine does not admit peers. */
  setAddress(address: string): void {
    this.#options = { ...this.#options, address };
  }

  /**
   * Publishes this machine's DNS endpoint. Its port changes with each restart, so the record is
   * updated without waiting for `start`.
   */
  async publishDnsEndpoint(endpoint: DnsEndpoint): Promise<void> {
    this.#dns = endpoint;
    const membership = readMembership(this.#options.dir);
    if (membership && !membership.joining && !this.#options.store.standalone)
      await this.#admitPeers(membership);
  }

  /**
   * The last step of a start. A joining etcd learner is promoted only here, so that an earlier
   * failure cannot break the quorum.
   */
  async start(): Promise<void> {
    const { dir, api } = this.#options;
    const stored = readMembership(dir);
    if (!stored) {
      void deleteStaleRecords(api)
        .catch((error: unknown) =>
          log.warn("Failed to check for records of former control plane machines", { err: error }),
        )
        .then(() => this.#pollForMembership());
      return;
    }
    const { joining, ...membership } = stored;
    if (joining) {
      const { checkJoiningRecord } = await import("./shared-settings.ts");
      checkJoiningRecord(this.#record(), await readMachineRecords(api));
      await this.#member?.promote();
      writeMembership(dir, membership);
    }
    await this.#admitPeers(membership);
  }

  notReady(): string | undefined {
    return undefined;
  }

  stop(): Promise<void> {
    this.#stopping ??= this.#stop();
    return this.#stopping;
  }

  /**
   * Returns the status of all control plane machines, or undefined if this machine does not admit
   * peers yet.
   */
  async status(): Promise<{ members: MemberStatus[]; problems: Problem[] } | undefined> {
    if (!this.#recordReconciler) return undefined;
    const hasQuorum = Promise.race([
      pingStore(this.#options.client).then(Boolean, () => false),
      delay(STATUS_TIMEOUT, false, { ref: false }),
    ]);
    const members = await (this.#member
      ? this.#etcdMembers(this.#member)
      : this.#apiServers(this.#recordReconciler));
    members.sort((a, b) => a.name.localeCompare(b.name));
    return {
      members,
      problems: [
        ...memberProblems(members, await hasQuorum),
        ...versionProblems(this.#recordReconciler.records),
      ],
    };
  }

  async #etcdMembers({ store }: StoreMember): Promise<MemberStatus[]> {
    const records = this.#recordReconciler?.records;
    return (await store.member.members()).map(({ id, name, role, urls, problem }) => ({
      name: name || id,
      server: records?.get(name)?.server ?? "",
      etcd: role,
      etcdUrl: urls[0] ?? "",
      healthy: problem === undefined,
      message: problem ?? "",
    }));
  }

  #apiServers({ records }: RecordReconciler): Promise<MemberStatus[]> {
    const tls = tlsTrustOptions(this.#options.ca);
    const probe = async (server: string): Promise<string> => {
      const response = await directFetch(`${server}/readyz`, {
        tls,
        signal: AbortSignal.timeout(STATUS_TIMEOUT),
      });
      await response.arrayBuffer();
      return response.status < 500 ? "" : "its API server is not ready";
    };
    return Promise.all(
      Array.from(records, async ([name, { server }]): Promise<MemberStatus> => {
        const message = await probe(server).catch((error: Error) => error.message);
        return { name, server, etcd: "external", etcdUrl: "", healthy: message === "", message };
      }),
    );
  }

  #pollForMembership(): void {
    if (this.#stopping) return;
    this.#poll = setTimeout(async () => {
      try {
        const membership = readMembership(this.#options.dir);
        if (membership) return await this.#admitPeers(membership);
      } catch (error) {
        log.error("Failed to prepare for more control plane machines; will retry", error);
      }
      this.#pollForMembership();
    }, POLL_INTERVAL).unref();
  }

  /**
   * Enables leader election and etcd peering, and then publishes this machine's record. No machine
   * can join until the record exists, so two controller managers are never active at once.
   */
  async #admitPeers(membership: Membership): Promise<void> {
    if (this.#recordReconciler) return;
    const { name, api, store, fence, enableLeaderElection } = this.#options;
    await fence.start();
    await enableLeaderElection(electionIdentity(name, membership));
    if (store.standalone) {
      const { StoreMember } = await import("./store-member.ts");
      this.#member ??= new StoreMember(this.#options, store.standalone);
      await this.#member.start();
    }
    if (this.#stopping) return;
    const isMember = (machine: string) =>
      this.#member?.store.member.state.membership.members.some((m) => m.name === machine) ?? true;
    this.#recordReconciler = new RecordReconciler({
      api,
      name,
      record: this.#record(),
      isMember,
      onListed: (records) => this.#savePeers(records),
      onMachineLeft: (records) => this.#releaseFirstMachineNames(records),
    });
    await this.#recordReconciler.start();
  }

  /**
   * Nodes may not use the SANs that the first machine has published. Once it has left, replaces
   * them so that it can join as a worker.
   */
  async #releaseFirstMachineNames(records: MachineRecords): Promise<void> {
    const { api, apiCertificate } = this.#options;
    if (!records.has((await fetchSettings(api)).firstNode))
      await publishApiNames(api, apiCertificate());
  }

  /** Saves the peers for use without a quorum, and by commands while this machine is stopped. */
  #savePeers(records: MachineRecords): void {
    const { dir, name } = this.#options;
    const { [name]: _, ...peers } = Object.fromEntries(
      Array.from(records, ([machine, { server }]) => [machine, server]),
    );
    const membership = readMembership(dir);
    if (!membership) return;
    const members = this.#member?.store.member.state.membership.members ?? [];
    const joiningPeers = members
      .filter(
        (member) =>
          member.id !== this.#member?.store.member.identity.memberId && !records.has(member.name),
      )
      .map((member) => member.name || new URL(member.peerUrls[0]!).hostname);
    const current = { ...membership, peers, joiningPeers };
    if (!deepEqual(membership, current)) writeMembership(dir, current);
  }

  #record(): MachineRecord {
    const { name, hasJoined, address, port, endpoint, version, hasEncryptionKey } = this.#options;
    const dns = this.#dns && {
      slice: hasJoined ? `${DNS_SERVICE_NAME}-${name}` : DNS_SERVICE_NAME,
      ...this.#dns,
    };
    return {
      server: httpsUrl(address, port),
      endpoint,
      etcd: this.#member?.address,
      version,
      hasEncryptionKey,
      dns,
    };
  }

  async #stop(): Promise<void> {
    clearTimeout(this.#poll);
    await waitAtMost(this.#recordReconciler?.withdrawDns(), WITHDRAW_TIMEOUT);
    await this.#recordReconciler?.stop();
  }
}

/** Deletes the stale machine records and DNS EndpointSlices that a cluster has after a restore. */
async function deleteStaleRecords(api: ApiTransport): Promise<void> {
  const records = await readMachineRecords(api);
  if (records.size === 0) return;
  const { items } = await api.list<discovery.EndpointSlice>(endpointSlices, {
    labelSelector: SLICE_SELECTOR,
  });
  await syncDnsSlices(
    api,
    new Map(),
    items.filter(({ metadata }) => metadata.name !== DNS_SERVICE_NAME),
  );
  for (const name of records.keys()) await deleteRecord(api, name);
}

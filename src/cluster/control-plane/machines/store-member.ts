// The etcd member of one of several control plane machines.
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { UsageError } from "../../../api/options/usage-error.ts";
import { pingStore } from "../../../client/etcd/ping.ts";
import type { StoreClient } from "../../../client/etcd/store-client.ts";
import { type MemberTls, memberNetwork, openEtcd } from "../../../components/etcd/open.ts";
import type { Component } from "../../../platform/component.ts";
import { logger } from "../../../platform/log.ts";
import { urlPort } from "../../../platform/url-port.ts";
import type { TlsClientOptions } from "../../../rpc/model/types.ts";
import type { Store, StoreNetwork, StoreOptions } from "../../../store/mod.ts";
import { MEMBER_REMOVED_MESSAGE } from "../../../store/peer/identity.ts";
import { Pki } from "../../credentials/pki.ts";
import type { Certificate, Renewal } from "../../credentials/renewal.ts";
import { freePort } from "../../machine/choose-port.ts";
import type { DataDir } from "../../model/data-dir.ts";
import { hasWal } from "../../model/members.ts";
import { remedy } from "../../model/remedy.ts";
import type { Progress } from "../../processes/progress.ts";
import { requestRestart } from "../../processes/restart.ts";
import { EtcdMembers } from "./etcd-members.ts";
import { addLearner } from "./learner.ts";
import { type Membership, QUORUM_STEP, readMembership, writeMembership } from "./membership.ts";

const log = logger("etcd");

const CLIENT_PORT = 2379;
const PEER_PORT = 2380;
/** Milliseconds between two attempts. */
const RETRY_INTERVAL = 250;
/** Failed attempts are not logged during this many milliseconds at the start of a retry loop. */
const QUIET_PERIOD = 2000;
/** Milliseconds within which a learner has to hear from the leader. */
const CONTACT_TIMEOUT = 30_000;

const removedMessage = (): string =>
  `this machine was removed from the cluster; run ${remedy("leave")} here, and join it again with a new token`;

export interface StoreMemberOptions {
  dir: DataDir;
  /** The name of the machine's node. */
  name: string;
  /** The address at which other machines reach this one. */
  address: string;
  renewal: Renewal;
  quotaBackendBytes?: number;
  tls?: MemberTls;
  progress?: Progress;
  /** Overrides etcd's default timing. */
  timing?: Pick<StoreOptions, "heartbeatInterval" | "electionTimeout">;
}

const clientSpec = { name: "client", commonName: "root" };

/** The TLS credentials with which commands on a control plane machine reach etcd. */
export function etcdClientTls(dir: DataDir): TlsClientOptions {
  const pki = Pki.open(dir.file("pki/etcd"));
  return { ...pki.leaf(clientSpec), ca: pki.caBundle };
}

/** Returns etcd's standard ports, or free ones if those are taken. The choice is made once. */
async function portsOf({
  dir,
  address,
}: StoreMemberOptions): Promise<NonNullable<Membership["ports"]>> {
  const membership = readMembership(dir)!;
  if (membership.ports) return membership.ports;
  const choose = (port: number) =>
    freePort(address, port)
      .then(() => freePort("127.0.0.1", port))
      .catch(() => freePort(address, 0));
  const ports = { client: await choose(CLIENT_PORT), peer: await choose(PEER_PORT) };
  writeMembership(dir, { ...membership, ports });
  return ports;
}

export class StoreMember implements Component {
  readonly name = "etcd";
  readonly #options: StoreMemberOptions;
  readonly #stop = new AbortController();
  #store: Store | undefined;
  #certificate: Certificate | undefined;
  #network!: StoreNetwork;

  /**
   * @param running a standalone store that is already running; `start` opens its client and peer
   *   ports
   */
  constructor(options: StoreMemberOptions, running?: Store) {
    this.#options = options;
    this.#store = running;
  }

  get store(): Store {
    if (!this.#store) throw new Error("the etcd member was not started");
    return this.#store;
  }

  /** The member's client URL. */
  get address(): string | undefined {
    return this.#network?.advertiseClientUrls[0];
  }

  client(): StoreClient {
    return this.store.client();
  }

  /**
   * Resolves once etcd has a quorum. There is no timeout, because the machines can start in any
   * order.
   */
  async start(): Promise<void> {
    this.#network = await this.#describeNetwork();
    if (this.#store) await this.#store.expose(this.#network);
    else await this.#open();
    // Only reading the log back shows what a failed write has left on the disk.
    this.store.member.onFatalError = requestRestart;
    this.#certificate!.onRenewed((pair) => this.store.useCertificate(pair));
    const { dir, progress } = this.#options;
    const joinQuorum = () => this.#updatePeerUrl().then(() => this.#waitForQuorum());
    await (progress && !readMembership(dir)!.joining
      ? progress.run(QUORUM_STEP, joinQuorum)
      : joinQuorum());
    await this.store.waitForDisarm();
  }

  /**
   * Promotes the learner to a voter. Retries forever, because exiting after a promotion with an
   * unknown outcome could break the quorum.
   */
  async promote(): Promise<void> {
    const { member } = this.store;
    await this.#retry("Waiting for this etcd member to be promoted to a voter", async () => {
      if (member.isLearner)
        await member.changeMembership({
          kind: "promote",
          id: member.identity.memberId,
          peerUrls: [],
        });
    });
  }

  notReady(): string | undefined {
    if (!this.#store) return "not started";
    return this.#store.member.removed ? removedMessage() : this.#store.notReady();
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await this.#store?.stop();
  }

  async #describeNetwork(): Promise<StoreNetwork> {
    const { dir, name, address, renewal, tls } = this.#options;
    const ports = await portsOf(this.#options);
    const pki = Pki.open(dir.file("pki/etcd"));
    if (!this.#certificate) {
      renewal.issue(pki, clientSpec);
      this.#certificate = renewal.issue(pki, {
        name: "member",
        commonName: name,
        hosts: [address, "localhost", "127.0.0.1"],
        peer: true,
        rsa: tls?.rsa,
      });
    }
    const certificate = { ...this.#certificate.current, ca: pki.caBundle };
    const network = memberNetwork({ name, address }, ports, certificate, tls?.limits);
    return { ...network, peer: { ...network.peer, currentUrls: network.peerUrls } };
  }

  async #open(): Promise<void> {
    const { dir, name, timing, quotaBackendBytes } = this.#options;
    const { joining } = readMembership(dir)!;
    const dataDir = dir.file("etcd");
    const options: StoreOptions = {
      ...timing,
      ...this.#network,
      dataDir,
      autoMaintenance: true,
      quotaBackendBytes,
    };
    if (joining) {
      const members = this.#membersClient(joining.endpoints);
      const peerUrl = this.#network.peerUrls[0]!;
      const hasData = hasWal(dataDir);
      // Listing fails without a quorum. Start anyway, because the quorum may need this member.
      let clusterMembers = hasData ? await members.list().catch(() => undefined) : undefined;
      // Join from scratch if there is no data, or if another machine's join removed this learner
      // while it was down.
      if (
        !hasData ||
        clusterMembers?.every(
          (member) => member.name !== name && !member.peerURLs.includes(peerUrl),
        )
      ) {
        rmSync(dataDir, { recursive: true, force: true });
        clusterMembers = await addLearner(members, { name, peerUrl }, this.#stop.signal);
      }
      // Set initialCluster even if the member has a WAL: until the leader first contacts the
      // member, it does not know its peers.
      const entries = clusterMembers?.flatMap(({ ID, peerURLs }) =>
        peerURLs.map((url) => `${url === peerUrl ? name : ID}=${url}`),
      );
      if (entries)
        Object.assign(options, { initialCluster: entries.join(), initialClusterState: "existing" });
    } else if (!existsSync(join(dataDir, "wal"))) {
      throw new UsageError(
        `${dataDir} is missing: run 'kubun machines remove ${name}' on another control plane machine and ${remedy("leave")} here, and join again`,
      );
    }
    const store = await openEtcd(options);
    this.#stop.signal.throwIfAborted();
    this.#store = store;
    await this.#store.start().catch((error: Error) => {
      throw error.message === MEMBER_REMOVED_MESSAGE ? new UsageError(removedMessage()) : error;
    });
  }

  #membersClient(endpoints: readonly string[]): EtcdMembers {
    return new EtcdMembers(endpoints, this.#network.peer.clientTls!);
  }

  /**
   * Updates this member's peer URL. A standalone store has a placeholder URL, and a machine's
   * address may change between starts.
   */
  async #updatePeerUrl(): Promise<void> {
    const { member } = this.store;
    const { membership } = member.state;
    const id = member.identity.memberId;
    const { peerUrls } = this.#network;
    await this.#retry("Waiting to update this etcd member's peer URL", async () => {
      const known = membership.get(id);
      if (!known || known.peerUrls.join() === peerUrls.join()) return;
      await member.propose({ type: "memberUpdate", id, peerUrls });
    });
  }

  async #waitForQuorum(): Promise<void> {
    const { member } = this.store;
    const isNew = member.state.membership.size === 0;
    const deadline = performance.now() + CONTACT_TIMEOUT;
    const waitMessage = isNew
      ? "Waiting for the etcd leader to send its data"
      : "Waiting for a quorum of etcd; start the other control plane machines, or see 'kubun machines recover --help'";
    await this.#retry(waitMessage, async () => {
      if (isNew && member.consensus.leader === 0n && performance.now() > deadline) {
        const url = this.#network.peerUrls[0]!;
        throw new UsageError(
          `the etcd leader has not connected to ${url}: open TCP port ${urlPort(url)} between the control plane machines`,
        );
      }
      await pingStore(this.client());
    });
  }

  /** Repeats `work` until it succeeds or throws a UsageError, or the member stops. */
  async #retry(waitMessage: string, work: () => Promise<void>): Promise<void> {
    const quietUntil = performance.now() + QUIET_PERIOD;
    for (let logged: string | undefined; ; await delay(RETRY_INTERVAL)) {
      this.#stop.signal.throwIfAborted();
      if (this.store.member.removed) throw new UsageError(removedMessage());
      try {
        return await work();
      } catch (error) {
        if (error instanceof UsageError) throw error;
        const { message } = error as Error;
        if (message === logged || performance.now() < quietUntil) continue;
        log.warn(waitMessage, { err: message });
        logged = message;
      }
    }
  }
}

// A test host that can lose power, and get other addresses and interfaces.
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import type { ClusterFile } from "../../../../src/cluster/model/cluster-file.ts";
import {
  type ClusterStatus,
  fetchStatus,
} from "../../../../src/cluster/processes/status-socket.ts";
import { readJson, readText } from "../../../../src/platform/files.ts";
import type { TestHost, TestNetwork } from "../hosts.ts";

const SUBNET = "198.19.0";

export class Machine {
  readonly name: string;
  host: TestHost;
  /** The last part of its address. */
  number: number;
  link = "eth0";
  isOn = true;
  readonly #network: TestNetwork;
  readonly #isFirst: boolean;

  /** @param isFirst whether it runs `up --name test`, rather than `join` */
  constructor(network: TestNetwork, host: TestHost, isFirst: boolean) {
    this.name = host.name;
    this.host = host;
    this.number = Number(host.address.split(".")[3]);
    this.#network = network;
    this.#isFirst = isFirst;
  }

  get address(): string {
    return `${SUBNET}.${this.number}`;
  }

  /** As the test sees it. */
  get dataDir(): string {
    return join(this.host.dir, "lib/kubun", this.#isFirst ? "clusters/test" : "join");
  }

  get record(): ClusterFile {
    return readJson<ClusterFile>(join(this.dataDir, "cluster.json"))!;
  }

  get log(): string {
    return readText(join(this.dataDir, "log/kubun.log")) ?? "";
  }

  /** The embedded runtime's image layers that a power cut would lose. */
  get unsyncedLayers(): string[] {
    const layers = join(this.dataDir, "node/runtime/images/layers");
    if (this.record.runtime !== "embedded") return [];
    return readdirSync(layers).filter((name) => existsSync(join(layers, name, "unsynced")));
  }

  /** What `kubun status` prints, without the cost of a process. */
  status(): Promise<ClusterStatus> {
    return fetchStatus(`/proc/${this.host.pid}/root${this.record.runDir}`, 10_000);
  }

  /** The /proc directory of a pod's web server. Throws if it does not run. */
  processOf(pod: string): string {
    const proc = `/proc/${this.host.pid}/root/proc`;
    const pid = readdirSync(proc).find(
      (pid) => /^\d/.test(pid) && readText(`${proc}/${pid}/cmdline`)?.endsWith(`-h\0/${pod}\0`),
    );
    if (!pid) throw new Error(`pod ${pod} does not run`);
    return `${proc}/${pid}`;
  }

  /** The cable goes first, so that no connection is closed in order. */
  async cutPower(): Promise<void> {
    if (!this.isOn) return;
    this.isOn = false;
    await this.#network.sh(`ip link del dev ${this.name}`);
    await this.host[Symbol.asyncDispose]();
  }

  /** Boots it, and starts kubun as an init system would. */
  async boot(): Promise<void> {
    if (this.isOn) return;
    this.host = await this.#network.host(this.name, { number: this.number });
    [this.isOn, this.link] = [true, "eth0"];
    await this.host.sh(`cd /proc/sys/kernel/random; cat uuid >/run/boot_id; mount --bind /run/boot_id boot_id; cd
      ${this.#announcement}
      kubun ${this.#isFirst ? "up --name test" : "join"} --detach`);
  }

  async releaseAddress(): Promise<void> {
    if (this.isOn) await this.host.sh(`ip -4 address flush dev ${this.link}`);
  }

  /** As a DHCP client does. A machine that is off gets the address at its next boot. */
  async takeAddress(number: number): Promise<void> {
    this.number = number;
    if (this.isOn)
      await this.host.sh(`ip -4 address flush dev ${this.link}; ip address add ${this.address}/24 dev ${this.link}
      ip link set ${this.link} up; ip route replace default via ${SUBNET}.1; ${this.#announcement}`);
  }

  async replaceInterface(link: string): Promise<void> {
    await this.#network.sh(`ip link del dev ${this.name}
      ip link add name ${this.name} type veth peer name ${link} netns ${this.host.networkPid}; ip link set dev ${this.name} master subnet0 up`);
    this.link = link;
    await this.takeAddress(this.number);
  }

  /** As a restart of a network manager does, which then adds its own routes again. */
  async flushRoutes(): Promise<void> {
    await this.host.sh(`for table in main $(ip rule show priority 33000 | sed 's/.* lookup //'); do ip route flush table $table || true; done
      ip rule del priority 33000 || true
      ip route replace ${SUBNET}.0/24 dev ${this.link} proto kernel src ${this.address}; ip route replace default via ${SUBNET}.1`);
  }

  get #announcement(): string {
    return `busybox arping -qU -c 2 -I ${this.link} ${this.address} >/dev/null 2>&1 &`;
  }
}

// Hosts of a pod network: network namespaces on a machine of the test's own, with
// a switch between them, on which the store listens too. Pods are namespaces
// behind a host's bridge, set up from subnet.env as a CNI plugin does it.
//
//   await using lab = await Lab.open();
//   const host = await lab.host("a");
//   await host.flannel(["flanneld"], ["--iface=eth0"]);
//   const pod = await host.pod();
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { TrafficAgent } from "../../../../src/testing/traffic/agent.ts";
import { type Result, type RunOptions, until } from "../cluster.ts";
import { OwnMachine } from "../own-machine.ts";
import { Daemon } from "./daemon.ts";

/** How much each transfer between pods carries. */
const PAGE_BYTES = 16 << 20;

export class Lab implements AsyncDisposable {
  readonly machine: OwnMachine;
  readonly dir: string;
  /** What pods serve and send to each other, and its SHA-256. */
  readonly page: { path: string; sum: string };
  readonly hosts: LabHost[] = [];
  readonly daemons: Daemon[] = [];
  #pods = 0;

  private constructor(machine: OwnMachine, dir: string) {
    this.machine = machine;
    this.dir = dir;
    const content = crypto.getRandomValues(new Uint8Array(1 << 16));
    const bytes = Buffer.concat(
      Array.from({ length: PAGE_BYTES / content.length }, (_, i) => content.with(0, i & 255)),
    );
    this.page = {
      path: join(dir, "page"),
      sum: new Bun.CryptoHasher("sha256").update(bytes).digest("hex"),
    };
    writeFileSync(this.page.path, bytes);
  }

  static async open(): Promise<Lab> {
    const lab = new Lab(await OwnMachine.boot(), mkdtempSync(join(tmpdir(), "flannel-lab-")));
    try {
      await lab.ip([
        "link add switch type bridge",
        `address add ${lab.address}/24 dev switch`,
        `address add ${lab.addressV6}/64 dev switch nodad`,
        "link set switch up",
      ]);
    } catch (error) {
      await lab[Symbol.asyncDispose]();
      throw error;
    }
    return lab;
  }

  /** On the switch: where hosts find the store. */
  readonly address = "192.0.2.254";
  readonly addressV6 = "2001:db8::fe";

  /** Commands of `ip`, on the switch's side or in a namespace. */
  async ip(commands: readonly string[], netns?: string): Promise<void> {
    await this.machine.ok(["ip", ...(netns ? ["-n", netns] : []), "-batch", "-"], {
      stdin: `${commands.join("\n")}\n`,
    });
  }

  async host(name: string): Promise<LabHost> {
    const host = new LabHost(this, name, this.hosts.length + 1);
    this.hosts.push(host);
    await host.plugIn();
    return host;
  }

  /** A namespace that forwards nothing yet. */
  async netns(name: string): Promise<void> {
    await this.machine.ok(["ip", "netns", "add", name]);
    await this.ip(["link set lo up"], name);
  }

  /** Serves the page on the switch, outside of the pod network. */
  async serve(netns?: string): Promise<void> {
    const program = [process.execPath, join(import.meta.dirname, "page.ts"), this.page.path];
    await this.machine.serve(
      netns ? ["nsenter", `--net=/run/netns/${netns}`, "--", ...program] : program,
    );
  }

  /** Starts a traffic agent on the switch, or in a namespace. It ends with the machine. */
  agent(netns?: string): TrafficAgent {
    const enter = netns ? ["nsenter", `--net=/run/netns/${netns}`, "--"] : [];
    return new TrafficAgent((command) => this.machine.inside([...enter, ...command]));
  }

  nextPod(): number {
    return ++this.#pods;
  }

  /** What daemons said, for a test that failed. */
  logs(): string {
    return this.daemons
      .map((d) => `--- ${d.title}\n${d.log().split("\n").slice(-25).join("\n")}`)
      .join("\n");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.daemons.map((d) => d.end("SIGKILL")));
    await this.machine[Symbol.asyncDispose]();
    rmSync(this.dir, { recursive: true, force: true });
  }
}

export class LabHost {
  readonly lab: Lab;
  readonly name: string;
  readonly dir: string;
  address: string;
  readonly addressV6: string;

  constructor(lab: Lab, name: string, n: number) {
    this.lab = lab;
    this.name = name;
    this.dir = join(lab.dir, name);
    this.address = `192.0.2.${n}`;
    this.addressV6 = `2001:db8::${n}`;
    mkdirSync(this.dir);
  }

  async plugIn(): Promise<void> {
    const { lab, name } = this;
    await lab.netns(name);
    await lab.ip([
      `link add to-${name} type veth peer name eth0 netns ${name}`,
      `link set to-${name} master switch up`,
    ]);
    await lab.ip(
      [
        `address add ${this.address}/24 dev eth0`,
        `address add ${this.addressV6}/64 dev eth0 nodad`,
        "link set eth0 up",
      ].concat(["route add default via 192.0.2.254", "route add ::/0 via 2001:db8::fe"]),
      name,
    );
    await this.ok([
      "sh",
      "-c",
      "echo 1 >/proc/sys/net/ipv4/ip_forward; echo 1 >/proc/sys/net/ipv6/conf/all/forwarding",
    ]);
  }

  /** Gives it another address, as a DHCP server does. */
  async move(address: string, gateway = this.lab.address): Promise<void> {
    const { name, address: before } = this;
    await this.lab.ip(
      [
        `address delete ${before}/24 dev eth0`,
        `address add ${address}/24 dev eth0`,
        `route replace default via ${gateway}`,
      ],
      name,
    );
    this.address = address;
  }

  async unplug(): Promise<void> {
    await this.lab.ip([`link set to-${this.name} nomaster`]);
  }

  /** @param into a bridge of the machine, instead of the lab's */
  async replug(into = "switch"): Promise<void> {
    await this.lab.ip([`link set to-${this.name} master ${into}`]);
  }

  /** The command that runs this one on the host. */
  inside(command: readonly string[]): string[] {
    return ["nsenter", `--net=/run/netns/${this.name}`, "--", ...command];
  }

  run(command: readonly string[], options?: RunOptions): Promise<Result> {
    return this.lab.machine.run(this.inside(command), options);
  }

  ok(command: readonly string[], options?: RunOptions): Promise<string> {
    return this.lab.machine.ok(this.inside(command), options);
  }

  get subnetFile(): string {
    return join(this.dir, "subnet.env");
  }

  /** subnet.env as a CNI plugin reads it. */
  subnet(): Record<string, string> {
    return Object.fromEntries(
      readFileSync(this.subnetFile, "utf8")
        .split("\n")
        .filter((line) => line !== "")
        .map((line) => line.split("=") as [string, string]),
    );
  }

  /** Starts a flannel and waits until pods can have a subnet of it. */
  async flannel(
    program: readonly string[],
    flags: readonly string[] = [],
    env: Record<string, string> = {},
  ): Promise<Daemon> {
    const port = 10_250;
    const command = [
      ...program,
      `--subnet-file=${this.subnetFile}`,
      `--healthz-port=${port}`,
      "--healthz-ip=127.0.0.1",
      ...flags,
    ];
    const daemon = new Daemon(
      `${this.name}: ${program.at(-1)}`,
      this.lab.machine.inside(this.inside(command)),
      join(this.dir, "log"),
      env,
    );
    this.lab.daemons.push(daemon);
    await daemon.until(
      "it to be ready",
      async () => (await this.run(["curl", "-fsS", `http://127.0.0.1:${port}/readyz`])).code === 0,
    );
    return daemon;
  }

  /** A pod with an address of the host's subnet; it serves the lab's page. */
  async pod(mtu?: number): Promise<LabPod> {
    const subnet = this.subnet();
    const n = this.lab.nextPod();
    const pod = new LabPod(this, `${this.name}-pod${n}`, n, subnet);
    const device = `pod${n}`;
    await this.lab.netns(pod.name);
    const gateways = [subnet.FLANNEL_SUBNET, subnet.FLANNEL_IPV6_SUBNET].filter(
      (s) => s !== undefined,
    );
    const size = mtu ?? subnet.FLANNEL_MTU;
    if ((await this.run(["ip", "link", "show", "cni0"])).code !== 0)
      await this.lab.ip(["link add cni0 type bridge"], this.name);
    await this.lab.ip(
      [
        ...gateways.map((g) => `address replace ${g} dev cni0${g.includes(":") ? " nodad" : ""}`),
        `link add ${device} mtu ${size} type veth peer name eth0 mtu ${size} netns ${pod.name}`,
        `link set ${device} master cni0 up`,
        "link set cni0 up",
      ],
      this.name,
    );
    const addresses = [pod.address, pod.addressV6];
    await this.lab.ip(
      [
        ...gateways.map(
          (g) =>
            `address add ${addresses[g.includes(":") ? 1 : 0]}/${g.split("/")[1]} dev eth0${g.includes(":") ? " nodad" : ""}`,
        ),
        "link set eth0 up",
        ...gateways.map(
          (g) => `route add ${g.includes(":") ? "::/0" : "default"} via ${g.split("/")[0]}`,
        ),
      ],
      pod.name,
    );
    await this.lab.serve(pod.name);
    return pod;
  }
}

export class LabPod {
  readonly host: LabHost;
  readonly name: string;
  readonly address: string | undefined;
  readonly addressV6: string | undefined;

  constructor(host: LabHost, name: string, n: number, subnet: Record<string, string>) {
    this.host = host;
    this.name = name;
    // Subnets are written as their first address, which the bridge has.
    const tenth = (gateway: string | undefined) => gateway?.replace(/1\/\d+$/, String(10 + n));
    this.address = tenth(subnet.FLANNEL_SUBNET);
    this.addressV6 = tenth(subnet.FLANNEL_IPV6_SUBNET);
  }

  run(command: readonly string[], options?: RunOptions): Promise<Result> {
    return this.host.lab.machine.run(
      ["nsenter", `--net=/run/netns/${this.name}`, "--", ...command],
      options,
    );
  }

  /** Whether an answer comes to a packet with so many bytes of data. */
  async pings(address: string, bytes = 56): Promise<boolean> {
    const program = address.includes(":") ? "ping6" : "ping";
    return (
      (await this.run(["busybox", program, "-c", "1", "-W", "1", "-s", String(bytes), address]))
        .code === 0
    );
  }

  /** Waits for answers, which the first packets may not get while routes are on their way. */
  async reaches(address: string): Promise<void> {
    await until(`${this.name} to reach ${address}`, () => this.pings(address), {
      details: () => this.host.lab.logs(),
    });
  }

  /** The address that a server sees this pod's connections come from. */
  async seenAs(address: string): Promise<string> {
    const { stdout, stderr } = await this.run([
      "curl",
      "-gfsS",
      "--max-time",
      "10",
      `http://${bracketed(address)}/client`,
    ]);
    return stdout.trim() || stderr;
  }

  /** Gets the lab's page from another pod and sends it back; returns the sums that came of both. */
  async exchanges(address: string): Promise<{ got: string; sent: string }> {
    const url = `http://${bracketed(address)}/`;
    const curl = "curl -gfsS --max-time 20";
    const { stdout, stderr } = await this.run([
      "sh",
      "-c",
      `${curl} ${url} | sha256sum; ${curl} -T ${this.host.lab.page.path} ${url}`,
    ]);
    const [got, sent] = stdout.split("\n");
    return { got: got?.split(" ")[0] ?? "", sent: sent || stderr };
  }
}

const bracketed = (address: string) => (address.includes(":") ? `[${address}]` : address);

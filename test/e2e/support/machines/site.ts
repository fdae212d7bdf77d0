// Builds a generated machine, lets its events happen, and compares real connections with the rules.
import { readdirSync, readFileSync } from "node:fs";
import { readText } from "../../../../src/platform/files.ts";
import { DEADLINE, until } from "../../../../src/testing/until.ts";
import { type TestHost, TestNetwork } from "../hosts.ts";
import type { Event, Machine } from "./generate.ts";
import { type Moment, mustConnect, type SourceKind, type TargetKind } from "./rules.ts";
import * as scripts from "./scripts.ts";
import { addresses, ports } from "./scripts.ts";
import { type Attempt, Sockets } from "./sockets.ts";

export interface Fault {
  error: "wrongly open" | "wrongly closed";
  /** The event before it, or "start". */
  after: string;
  connection: string;
}

interface Source {
  name: string;
  kind: SourceKind;
  netns: string;
  /** Its address in each IP family that it has, IPv4 first. Undefined lets the kernel choose. */
  from: readonly (string | undefined)[];
}

interface Target {
  name: string;
  kind: TargetKind;
  ips: readonly string[];
  port: number;
  /** False for the sources that have no route to it, or one that does not cross the machine. */
  isFor?: (source: Source) => boolean;
}

interface Probe extends Attempt {
  name: string;
  mustConnect: boolean;
  mayLag: boolean;
}

/** Milliseconds after which a connection counts as wrongly closed. */
const PATIENCE = Number(process.env.KUBUN_PATIENCE ?? DEADLINE);

const ANY = [undefined, undefined];

const signalKubun = (signal: string): string =>
  `pids=$(grep -lsz -- --data-dir /proc/[0-9]*/cmdline | cut -d/ -f3 | grep -vx $$); kill -${signal} $pids 2>/dev/null || :
for pid in $pids; do while [ -e /proc/$pid/exe ]; do sleep 0.1; done; done`;

const netnsOf = (host: TestHost, name?: string): string =>
  name ? `/proc/${host.networkPid}/root/run/netns/${name}` : `/proc/${host.networkPid}/ns/net`;

/** Reads /proc, because kubectl would cost more than all else. */
async function findPod(host: TestHost, name: string): Promise<{ netns: string; ips: string[] }> {
  const proc = `/proc/${host.networkPid}/root/proc`;
  const isPod = (pid: string): boolean =>
    /^\d+$/.test(pid) && readText(`${proc}/${pid}/cmdline`)?.endsWith(`\0pod-${name}\0`) === true;
  const pid = await until(`the pod ${name}`, () => readdirSync(proc).find(isPod), {
    isRetriable: () => true,
    details: () => host.sh("kubectl get events"),
  });
  const read = (file: string): string => readFileSync(`${proc}/${pid}/net/${file}`, "utf8");
  const v4 = /(10\.244\.\d+\.\d+)\n\s+\/32 host LOCAL/.exec(read("fib_trie"))?.[1];
  const v6 = /^fd00\w+/m.exec(read("if_inet6"))?.[0].match(/..../g)?.join(":");
  return { netns: `${proc}/${pid}/ns/net`, ips: [v4, v6].filter((ip) => ip !== undefined) };
}

class Site {
  readonly faults = new Map<string, Fault>();
  /** The number of different connections that were compared with the rules. */
  readonly compared = new Set<string>();
  readonly #machine: Machine;
  readonly #network: TestNetwork;
  readonly #one: TestHost;
  readonly #sockets: Sockets;
  #sources: Source[] = [];
  #targets: Target[] = [];
  #moment: Moment = { isServing: false, isCurrent: false, isFlushed: false };
  /** What `up` has printed to open the firewall, if the machine's owner runs it. */
  #commands = "";
  #after = "start";
  #isRunning = false;
  #hasDocker = false;
  /** Whether Docker has turned forwarding on, on a machine where no cluster had. */
  #isDockersRouter = false;
  #allowsSource: boolean;

  constructor(machine: Machine, network: TestNetwork, one: TestHost, sockets: Sockets) {
    this.#machine = machine;
    this.#network = network;
    this.#one = one;
    this.#sockets = sockets;
    this.#allowsSource = machine.allowsSource;
  }

  async start(): Promise<void> {
    const [machine, one] = [this.#machine, this.#one];
    const own = [one.address, one.addressV6];
    await one.sh(`${scripts.boot(machine, own)}\n${scripts.addLinks(machine, "early")}`);
    await this.#network.sh(scripts.routeThrough(own));
    this.#addMachine(own);
    this.#addLinks("early");
    const up = one.sh(`${scripts.upCommand(machine, this.#allowsSource)} 2>&1`);
    await this.#watch(up);
    await this.#followAdvice(await up);
    this.#isRunning = true;
    // `up` refuses a port that is in use, so this server comes later.
    const needsPort = machine.publishesApi || machine.hasWorker || machine.events.includes("up");
    if (machine.servers === "address" && !needsPort) {
      const server = { kind: "otherPort", ips: [one.address], port: 6443 } as const;
      this.#sockets.listen(netnsOf(one), one.address, server.port);
      this.#targets.push({ ...server, name: "another program's 6443" });
    }
    const two = machine.hasWorker ? await this.#joinWorker() : undefined;
    const items = scripts.objectsOf(machine, one.address);
    const build = `mkdir box; cp "$(command -v busybox)" box; kubun image build box -t box:1`;
    await one.sh(
      `${machine.network === "plugin" ? scripts.ADD_PLUGIN_POD : build}
      kubectl create --validate=false -f -`,
      { stdin: JSON.stringify({ apiVersion: "v1", kind: "List", items }) },
    );
    await this.#addPod();
    if (two) await this.#addWorker(two);
    await this.#settle();
    if (machine.hasPortThieves) await this.#checkThieves();
  }

  async happen(event: Event): Promise<void> {
    const [machine, one] = [this.#machine, this.#one];
    const { isCurrent, isFlushed } = this.#moment;
    this.#after = this.#after === "start" ? event : `${this.#after}, ${event}`;
    this.#moment = {
      isServing: false,
      isCurrent: false,
      isFlushed: isFlushed || event === "reload",
    };
    switch (event) {
      case "connect":
        await one.sh(scripts.addLinks(machine, "late"));
        this.#addLinks("late");
        break;
      case "reload": {
        const docker = this.#hasDocker ? scripts.loadDockerRules(machine) : "";
        await one.sh(
          `nft flush ruleset\n${scripts.loadFirewall(machine)}\n${docker}\n${this.#commands}`,
        );
        break;
      }
      case "kill":
      case "terminate":
        this.#isRunning = false;
        this.#sources = this.#sources.filter(
          ({ name }) => machine.network !== "isolated" || name !== "pod",
        );
        await one.sh(signalKubun(event === "kill" ? "KILL" : "TERM"));
        this.#moment.isCurrent = isCurrent;
        break;
      case "up":
        await this.#watch(one.sh(scripts.upCommand(machine, this.#allowsSource)));
        this.#isRunning = true;
        break;
      case "revoke":
        await this.#revoke();
        break;
      case "down":
        this.#isRunning = false;
        this.#sources = this.#sources.filter(({ name }) => name !== "pod");
        // The test has made that pod, so it outlives the cluster.
        if (machine.network === "plugin")
          this.#targets = this.#targets.filter(({ name }) => name !== "pod");
        await this.#watch(one.sh("kubun down --name dev --grace-period 0"));
        await this.#checkNothingLeft();
        break;
    }
    await this.#compare(this.#probes());
    if (this.#isRunning) await this.#settle();
  }

  /** `up` must name the published ports that no rule names, and no others. */
  async #followAdvice(output: string): Promise<void> {
    const { firewall, admits, publishesApi, publishesMetrics, ingress, hasWorker } = this.#machine;
    const commands = output.match(/(?<=sudo )(iptables|nft) .*/g) ?? [];
    const printed = commands.flatMap((command) => command.match(/\b\d{2,}\b/g) ?? []);
    const expected = [
      ...(publishesMetrics ? [10249] : []),
      ...(ingress === "published" ? [443] : []),
      ...(publishesApi && !hasWorker ? [6443] : []),
      ...(ingress === "published" ? [80] : []),
    ].filter(() => firewall !== "none" && admits !== "office");
    if (printed.sort().join() !== expected.join())
      this.#report("wrongly closed", `up prints commands for [${printed}], not [${expected}]`);
    if (admits !== "printed") return;
    this.#commands = commands.join("\n");
    await this.#one.sh(this.#commands);
  }

  /** Whether a rule of the firewall admits the source. */
  #isListed({ name }: Source, { kind, port, ips }: Target): boolean {
    const isOnOne = ips[0] === this.#one.address;
    if (isOnOne && kind === "published" && this.#commands.includes(` ${port}`)) return true;
    return (
      name === "office" && this.#machine.admits === "office" && scripts.LISTED_PORTS.includes(port)
    );
  }

  #addMachine(own: readonly string[]): void {
    const [machine, netns] = [this.#machine, netnsOf(this.#one)];
    const lan = this.#network.netns;
    const isLocal = ({ name }: Source): boolean => !name.includes("worker");
    const kind = machine.allowsSource ? "allowed" : "other";
    this.#sources.push(
      { name: "machine", kind: "machine", netns, from: ANY },
      { name: "neighbor", kind: "other", netns: lan, from: addresses.gateway },
      { name: "office", kind, netns: lan, from: addresses.allowed },
    );
    this.#serve(netns, { name: "other port", kind: "otherPort", ips: own, port: ports.other });
    this.#serve(lan, {
      name: "LAN",
      kind: "otherNetwork",
      ips: addresses.gateway,
      port: ports.other,
      isFor: (source) => source.netns !== lan && source.kind !== "peer",
    });
    this.#sockets.listen(netns, "127.0.0.1", ports.loopback);
    this.#targets.push({
      name: "loopback",
      kind: "loopback",
      ips: ["127.0.0.1"],
      port: ports.loopback,
      isFor: isLocal,
    });
    if (machine.network === "isolated") return;
    const [v4 = ""] = own;
    const node = [addresses.node[0]];
    this.#serve(netns, { name: "endpoint", kind: "endpoint", ips: [v4], port: ports.database });
    const taken = scripts.serverPorts(machine);
    const isWildcard = machine.servers === "wildcard";
    for (const port of taken) {
      const server = { name: `another program's ${port}`, kind: "otherPort", port } as const;
      this.#sockets.listen(netns, isWildcard ? "::" : v4, port);
      this.#targets.push({ ...server, ips: isWildcard ? own : [v4] });
      const isFor = ({ name }: Source): boolean => name === "pod";
      if (isWildcard)
        this.#targets.push({ ...server, name: `${server.name} on the node`, ips: node, isFor });
    }
    if (machine.marks)
      this.#targets.push({
        name: "redirect to another port",
        kind: "otherPort",
        ips: [v4],
        port: ports.toOtherPort,
        isFor: ({ name }) => name === "neighbor" || name === "pod",
      });
    const components = [6443, 9153, 10249, 10250, 10259];
    this.#targets.push(
      { name: "API Service", kind: "inside", ips: ["10.96.0.1"], port: 443 },
      { name: "cluster DNS", kind: "inside", ips: ["10.96.0.10"], port: 53 },
      { name: "endpoint's Service", kind: "inside", ips: addresses.database, port: ports.database },
      { name: "endpoint's node port", kind: "forwarded", ips: [v4], port: ports.databaseNodePort },
      { name: "LAN endpoint's node port", kind: "forwarded", ips: [v4], port: ports.lanNodePort },
      ...components
        .filter((port) => !(isWildcard && taken.includes(port)))
        .map((port): Target => ({ name: `node's ${port}`, kind: "component", ips: node, port })),
    );
    if (machine.hasRegistry)
      this.#targets.push({ name: "registry", kind: "component", ips: node, port: 5000 });
    if (machine.publishesApi)
      this.#targets.push({ name: "--bind-address", kind: "published", ips: [v4], port: 6443 });
    if (machine.publishesMetrics)
      this.#targets.push({ name: "--proxy-arg", kind: "published", ips: [v4], port: 10249 });
    if (machine.ingress === "published")
      this.#targets.push({ name: "--ingress-address", kind: "published", ips: [v4], port: 80 });
    if (machine.ingress !== "none")
      this.#targets.push({ name: "gateway's metrics", kind: "component", ips: node, port: 10290 });
  }

  #addLinks(when: "early" | "late"): void {
    const [machine, one] = [this.#machine, this.#one];
    for (const [index, side] of machine.sides.entries()) {
      if (side.isLate !== (when === "late")) continue;
      const netns = netnsOf(one, `side${index}`);
      const name = `${side.isLate ? "late " : ""}${side.kind}`;
      this.#sources.push({ name, kind: "other", netns, from: ANY });
      this.#serve(netns, {
        name: `${name} network`,
        kind: "otherNetwork",
        ips: addresses.side(index),
        port: ports.other,
        isFor: (source) => source.netns !== netns && !source.name.includes("worker"),
      });
      if (index === 0 && machine.marks && machine.network !== "isolated")
        this.#targets.push({
          name: "redirect to another network",
          kind: "otherPort",
          ips: [one.address],
          port: ports.toOtherNetwork,
          isFor: ({ name }) => name === "neighbor",
        });
    }
    if (machine.docker === when) {
      const netns = netnsOf(one, "container");
      this.#hasDocker = true;
      this.#isDockersRouter = machine.network === "isolated" || this.#after.includes("down");
      this.#sources.push({ name: "container", kind: "container", netns, from: [undefined] });
      this.#sockets.listen(netns, "::", ports.other);
      this.#targets.push({
        name: "Docker's port",
        kind: "forwarded",
        ips: [one.address],
        port: ports.docker,
        isFor: ({ name }) => name === "neighbor",
      });
    }
    if (machine.guests !== when) return;
    this.#sources.push({ name: "guest", kind: "guest", netns: netnsOf(one, "guest0"), from: ANY });
    const guest = { kind: "guest", port: 443 } as const;
    this.#serve(netnsOf(one, "guest1"), { ...guest, name: "guest's pod", ips: addresses.guest });
    this.#targets.push({ ...guest, name: "guest's Service", ips: addresses.guestService });
  }

  async #addPod(): Promise<void> {
    const { network, nodes } = this.#machine;
    const one = this.#one;
    const { netns, ips } =
      network === "plugin"
        ? { netns: netnsOf(one, "plugin"), ips: ["10.244.5.2"] }
        : await findPod(one, "web");
    this.#sources.push({ name: "pod", kind: "pod", netns, from: ips.map(() => undefined) });
    if (network === "isolated") return;
    const isFor = (source: Source): boolean => source.netns !== netns;
    this.#serve(netns, { name: "pod", kind: "inside", ips, port: ports.web, isFor });
    if (network === "plugin") return;
    const own = [one.address, one.addressV6].slice(0, ips.length);
    const forwarded = { kind: "forwarded", ips: own } as const;
    const clusterIps = addresses.clusterIp.slice(0, ips.length);
    this.#targets.push(
      { name: "cluster IP", kind: "inside", ips: clusterIps, port: ports.web },
      { name: "load balancer", kind: "forwarded", ips: addresses.loadBalancer, port: ports.web },
      { ...forwarded, name: "node port", port: ports.nodePort },
      {
        name: "node port on localhost",
        kind: "forwarded",
        ips: ["127.0.0.1"],
        port: ports.nodePort,
        isFor: ({ kind }) => kind === "machine",
      },
      ...(nodes === 1 ? [{ ...forwarded, name: "host port", port: ports.hostPort }] : []),
    );
  }

  async #joinWorker(): Promise<TestHost> {
    const two = await this.#network.host("two", { number: 12 });
    const join = (await this.#one.sh("kubun token create")).trim();
    await two.sh(scripts.boot(this.#machine, [two.address, two.addressV6]));
    const { servers } = this.#machine;
    if (servers !== "none")
      this.#sockets.listen(netnsOf(two), servers === "address" ? two.address : "::", 10256);
    await two.sh(`${join} --detach`);
    return two;
  }

  async #addWorker(two: TestHost): Promise<void> {
    const netns = netnsOf(two);
    const pod = await findPod(two, "far");
    this.#sources.push(
      { name: "worker", kind: "peer", netns, from: [undefined] },
      { name: "worker's pod", kind: "pod", netns: pod.netns, from: pod.ips.map(() => undefined) },
    );
    const isFor = ({ kind, name }: Source): boolean =>
      kind === "pod" || name === "neighbor" || name === "office";
    const there = { ips: [two.address], isFor };
    this.#serve(netns, { ...there, name: "exporter", kind: "endpoint", port: ports.exporter });
    this.#serve(netns, { ...there, name: "worker's port", kind: "otherPort", port: ports.other });
    this.#serve(pod.netns, { name: "worker's pod", kind: "inside", ips: pod.ips, port: ports.web });
    this.#targets.push(
      {
        ...there,
        name: "worker's metrics",
        kind: this.#machine.publishesMetrics ? "published" : "component",
        port: 10249,
      },
      {
        ...there,
        name: "worker's 10256",
        kind: this.#machine.servers === "none" ? "component" : "otherPort",
        port: 10256,
      },
      { ...there, name: "worker's node port", kind: "forwarded", port: ports.nodePort },
    );
  }

  #serve(netns: string, target: Target): void {
    this.#sockets.listen(netns, "::", target.port);
    this.#targets.push(target);
  }

  async #revoke(): Promise<void> {
    const office = this.#sources.find(({ name }) => name === "office")!;
    const pod = this.#sources.find(({ name }) => name === "pod")!;
    const [ip = ""] = this.#targets.find(({ name }) => name === "pod")!.ips;
    const attempt = { netns: office.netns, from: office.from[0], ip, port: 82 };
    const { carriesData, hasEnded } = await this.#sockets.hold(attempt, pod.netns);
    const connection = "office → pod, established";
    if (!(await carriesData())) this.#report("wrongly closed", connection);
    this.#allowsSource = false;
    await this.#watch(this.#one.sh(scripts.upCommand(this.#machine, false)));
    office.kind = "other";
    if (await carriesData()) this.#report("wrongly open", connection);
    if (!(await hasEnded())) this.#report("wrongly open", `${connection}, without a reset`);
  }

  async #checkThieves(): Promise<void> {
    const { hasWorker, ingress } = this.#machine;
    const owners = [/6443\/tcp is in use by .*API server/, /10250\/tcp is in use by .*kubelet/];
    if (hasWorker) owners.push(/198.19.0.12 port 10249\/tcp is in use by .*kube-proxy/);
    if (ingress === "published") {
      // A pod that comes before the Ingress keeps the port.
      await this.#one.sh("kubectl create -f -", { stdin: JSON.stringify(scripts.INGRESS_THIEF) });
      owners.push(/ 80\/tcp is in use by .*Ingress controller/);
    }
    const deadline = performance.now() + PATIENCE;
    // An isolated node has another address than the Service asks for.
    let missing = this.#machine.network === "isolated" ? owners.slice(0, 1) : owners;
    while (missing.length > 0 && performance.now() < deadline) {
      const events = (await this.#one.run(["kubectl", "get", "events"])).stdout;
      missing = missing.filter((owner) => !owner.test(events));
      if (missing.length > 0) await Bun.sleep(2000);
    }
    for (const { source } of missing) this.#report("wrongly open", `no Event has "${source}"`);
    await this.#settle();
  }

  async #checkNothingLeft(): Promise<void> {
    const left = await this.#one.sh("ip xfrm policy; nft list ruleset | grep kubun || :");
    // Another program's network keeps the machine's forwarding, and the rules that go with it.
    const mayStay = this.#after.includes("connect") ? /kubun-transit/ : /^$/;
    for (const line of left.split("\n").filter((line) => line !== "" && !mayStay.test(line)))
      this.#report("wrongly closed", `down has left ${line.trim()}`);
  }

  #probes(): Probe[] {
    return this.#sources.flatMap((source) =>
      this.#targets.flatMap((target) => {
        const must = this.#mustConnect(source, target);
        if (must === undefined || target.isFor?.(source) === false) return [];
        const { netns, from } = source;
        return target.ips.slice(0, from.length).flatMap((ip, family) => ({
          name: `${source.name} → ${target.name}${family ? " (IPv6)" : ""}`,
          mustConnect: must,
          mayLag: this.#mayLag(source),
          netns,
          from: from[family],
          ip,
          port: target.port,
        }));
      }),
    );
  }

  #mustConnect(source: Source, target: Target): boolean | undefined {
    const machine = this.#machine;
    const isListed = this.#isListed(source, target);
    const ask = (kind: SourceKind) =>
      mustConnect(kind, target.kind, machine, this.#moment, isListed);
    // Nothing tells a bridge of veths from Docker's, but no NAT rule asks to route its traffic.
    if (source.name.endsWith("veth-bridge") && ["inside", "component"].includes(target.kind))
      return undefined;
    if (machine.network === "plugin") {
      // Nor is either told from the links of the user's plugin.
      if (source.kind === "container") return this.#moment.isServing ? ask("pod") : undefined;
      if (source.name.endsWith("veth-bridge") && target.kind !== "loopback") return undefined;
      if (this.#mayLag(source) && !this.#moment.isCurrent) return undefined;
    }
    if (machine.network === "isolated" && this.#mayLag(source) && !this.#moment.isServing)
      return undefined;
    return this.#isDockersRouter && target.kind === "otherNetwork" ? undefined : ask(source.kind);
  }

  /** Whether the cluster must see a change before it closes something for this source. */
  #mayLag({ name, kind }: Source): boolean {
    const { network } = this.#machine;
    if (network === "isolated") return kind === "pod";
    return network === "plugin" && /^late .*(veth|bridge)/.test(name);
  }

  /** Tries what must be closed for as long as the work lasts. */
  async #watch(work: Promise<unknown>): Promise<void> {
    let isDone = false;
    const done = work.finally(() => {
      isDone = true;
    });
    done.catch(() => undefined);
    const probes = this.#probes().filter(({ mustConnect }) => !mustConnect);
    // A third at a time, to leave the CPU to the cluster.
    for (let round = 0; !isDone; round++)
      await this.#compare(probes.filter((_, i) => i % 3 === round % 3));
    await done;
  }

  /** Waits for all that must connect, and then tries all that must not. */
  async #settle(): Promise<void> {
    this.#moment = { isServing: true, isCurrent: true, isFlushed: false };
    const { true: open = [], false: closed = [] } = Object.groupBy(this.#probes(), (probe) =>
      String(probe.mustConnect),
    );
    await this.#awaitOpen(open);
    await this.#awaitAnswers(closed.filter(({ mayLag }) => mayLag));
    await this.#compare(closed);
  }

  async #awaitOpen(probes: readonly Probe[]): Promise<void> {
    for (const { name } of await this.#awaitAnswers(probes)) this.#report("wrongly closed", name);
  }

  /** Repeats each probe until it has the right answer, and returns those that never had it. */
  async #awaitAnswers(probes: readonly Probe[]): Promise<readonly Probe[]> {
    const deadline = performance.now() + PATIENCE;
    for (const { name } of probes) this.compared.add(`${this.#after}: ${name}`);
    let wrong = probes;
    while (wrong.length > 0 && performance.now() < deadline) {
      const results = await this.#sockets.connect(wrong);
      wrong = wrong.filter(({ mustConnect }, i) => results[i] !== mustConnect);
      if (wrong.length > 0) await Bun.sleep(250);
    }
    return wrong;
  }

  async #compare(probes: readonly Probe[]): Promise<void> {
    const results = await this.#sockets.connect(probes);
    for (const [i, { name, mustConnect }] of probes.entries()) {
      this.compared.add(`${this.#after}: ${name}`);
      if (results[i] && !mustConnect) this.#report("wrongly open", name);
    }
    await this.#awaitOpen(probes.filter(({ mustConnect }, i) => mustConnect && !results[i]));
  }

  #report(error: Fault["error"], connection: string): void {
    const key = `${error} ${connection}`;
    if (!this.faults.has(key)) this.faults.set(key, { error, after: this.#after, connection });
  }
}

/** Returns the connections that broke the rules, and how many were compared. */
export async function tryMachine(machine: Machine): Promise<{ faults: Fault[]; compared: number }> {
  await using network = await TestNetwork.create();
  using sockets = new Sockets();
  const site = new Site(machine, network, await network.host("one", { number: 11 }), sockets);
  await site.start();
  for (const event of machine.events) await site.happen(event);
  return { faults: [...site.faults.values()], compared: site.compared.size };
}

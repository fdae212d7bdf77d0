// Every way to start a cluster, each on a machine of its own.
import { expect } from "bun:test";
import { program, type Result } from "../cluster.ts";
import type { TestHost, TestNetwork } from "../hosts.ts";
import { installOpenRc } from "../openrc.ts";
import { addUser, userCommand } from "../ordinary-user.ts";

export const wayNames = ["named", "rootless", "kind", "service", "worker", "components"] as const;
export type WayName = (typeof wayNames)[number];

/** Shell commands. $FLAGS has a case's flags, and $DIR is the data directory. */
interface Way {
  dir: string;
  create: string;
  /** Undefined where only `doctor` looks ahead. */
  dryRun?: string;
  start: string;
  stop: string;
}

const byUp = {
  dir: "/var/lib/kubun/clusters/dev",
  create: "kubun up --name dev --detach $FLAGS",
  dryRun: "kubun up --name dev --dry-run $FLAGS",
  start: "kubun up --name dev --detach $FLAGS",
  stop: "kubun down --name dev --grace-period 0",
};

/** Ends with the kubelet's exit code, unless it gets to serve. */
const START_KUBELET = `kubun kubelet $FLAGS >kubelet.log 2>&1 </dev/null & echo $! >kubelet.pid
  until grep -q 'listens on' kubelet.log; do
    kill -0 $! 2>/dev/null && ! grep -q ' Z ' /proc/$!/stat || { cat kubelet.log; wait $!; }; sleep 0.1
  done`;

const ways: Record<WayName, Way> = {
  named: byUp,
  rootless: { ...byUp, dir: "$HOME/.local/share/kubun/clusters/dev" },
  kind: { ...byUp, create: "kubun kind create cluster --name dev $FLAGS" },
  service: {
    dir: "/var/lib/kubun/cluster",
    create: "kubun install up $FLAGS",
    dryRun: "kubun install up --dry-run $FLAGS",
    start: "kubun install up $FLAGS",
    stop: "kubun down --data-dir $DIR --grace-period 0",
  },
  worker: {
    dir: "/var/lib/kubun/join",
    create: "$JOIN --detach $FLAGS",
    dryRun: "kubun join --dry-run $FLAGS",
    start: "kubun join --detach $FLAGS",
    stop: "kubun down --data-dir $DIR --grace-period 0",
  },
  components: {
    dir: "$HOME/.kubun-local",
    create: `for part in store apiserver; do kubun $part >$part.log 2>&1 </dev/null & done
      until [ -s $DIR/admin.kubeconfig ]; do sleep 0.1; done; ${START_KUBELET}`,
    start: `for part in store apiserver; do kubun $part >>$part.log 2>&1 </dev/null & done; ${START_KUBELET}`,
    stop: "kubun down --data-dir $DIR --grace-period 0",
  },
};

/** Nothing listens there, so `kubun kubectl` takes the machine's kubectl in place of a download. */
const NO_DOWNLOAD = "export KUBUN_KUBECTL_MIRROR=http://127.0.0.1:1";

let machines = 0;

/** A machine with one cluster, service or worker. */
export class Site implements AsyncDisposable {
  readonly name: WayName;
  readonly way: Way;
  readonly host: TestHost;
  /** For a worker, the machine with its control plane. */
  readonly server: TestHost | undefined;
  #home: string | undefined;

  private constructor(name: WayName, host: TestHost, server: TestHost | undefined) {
    this.name = name;
    this.way = ways[name];
    this.host = host;
    this.server = server;
  }

  /** @param creator the executable that the machines have at first */
  static async boot(network: TestNetwork, name: WayName, creator = program): Promise<Site> {
    const boot = async (): Promise<TestHost> => {
      const host = await network.host(`site${machines++}`, { number: 11 + (machines % 200) });
      host.install(creator);
      // So that a case can fill the disk, and change the device.
      await host.sh(`mount -t tmpfs -o size=8g tmpfs /var/lib
        mount -t tmpfs tmpfs /dev/net; mknod -m 666 /dev/net/tun c 10 200`);
      return host;
    };
    const site = new Site(name, await boot(), name === "worker" ? await boot() : undefined);
    if (name === "service") await site.host.ok(installOpenRc());
    if (name === "rootless") site.#home = await addUser(site.host);
    return site;
  }

  /** Runs a script as the cluster's user. `stdout` has both streams. */
  run(script: string, flags = ""): Promise<Result> {
    const full = `exec 2>&1; unset KUBECONFIG; ${NO_DOWNLOAD}; DIR=${this.way.dir} FLAGS="${flags}"\n${script}`;
    const command = this.#home ? userCommand(this.#home, full) : ["sh", "-ec", full];
    return this.host.run(command, { timeout: 240_000 });
  }

  async ok(script: string, flags = ""): Promise<string> {
    const { code, stdout } = await this.run(script, flags);
    expect(code, `${script}\n${stdout}`).toBe(0);
    return stdout;
  }

  asRoot(script: string): Promise<string> {
    const home = this.#home ?? this.host.home;
    return this.host.sh(`USER_HOME=${home} DIR=${this.way.dir.replace("$HOME", home)}\n${script}`);
  }

  /** Runs a script in which `kubectl` reaches the cluster as its administrator. */
  withKubectl(script: string): Promise<string> {
    const define = (flags: string) =>
      `${NO_DOWNLOAD}; kubectl() { kubun kubectl ${flags} "$@"; }\n${script}`;
    if (this.server) return this.server.sh(define("--name dev"));
    return this.ok(define("--data-dir $DIR"));
  }

  async create(flags = ""): Promise<void> {
    const join = await this.server?.sh(
      "kubun up --name dev --detach --bind-address 0.0.0.0 >&2; kubun token create --name dev",
    );
    await this.ok(`JOIN='${join?.trim().replace(/^sudo /, "") ?? ""}'\n${this.way.create}`, flags);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.host, this.server].map((host) => host?.[Symbol.asyncDispose]()));
  }
}

// Pauses a command at one of its steps, runs another on the same cluster, and lets the first go on.
// A step is a system call that changes something, and strace stops the command right after it.
import { expect } from "bun:test";
import { containers, hosts, type Need } from "../../../src/testing/needs.ts";
import { program, type Result } from "./cluster.ts";
import { type TestHost, TestNetwork } from "./hosts.ts";
import { RAW_ERROR } from "./interruptions.ts";

export const pairNeeds: readonly (Need | string)[] = [...containers, ...hosts, "kubectl", "strace"];

/** Milliseconds for one pair, on a busy machine. */
export const PAIR_TIMEOUT = 400_000;

const DEV = "/var/lib/kubun/clusters/dev";
/** Nothing listens on that port, so a pull stays on the host. */
const IMAGE = "localhost:1/app:1";
const UP = "kubun up --name dev --detach";

export interface Line {
  /** The command's name in the command table. */
  command: string;
  /** What follows the name. */
  args: string;
  /** The cluster's state in which the line has work to do. Without one, it always refuses. */
  from?: "absent" | "stopped" | "running";
  /** The cluster's state after it has succeeded, if it changes that. */
  to?: "absent" | "stopped" | "running";
  /** Its own reasons to fail, besides a cluster that is absent or stopped. */
  refusal?: RegExp;
}

const onDev = (command: string, args = "", more: Partial<Line> = {}): Line => ({
  command,
  args: `${args} --name dev`.trim(),
  from: "running",
  ...more,
});
const refused = (refusal: RegExp): Partial<Line> => ({ from: undefined, refusal });
const ONE_HOST = /hosts|no host|not an isolated node/;

export const lines = {
  create: onDev("up", "--detach", { from: "absent", to: "running" }),
  start: onDev("up", "--detach", { from: "stopped", to: "running" }),
  change: onDev("up", "--detach --nodes 2", { to: "running" }),
  down: onDev("down", "", { to: "stopped" }),
  purge: onDev("down", "--purge", { to: "absent" }),
  restore: onDev("restore", "seed.backup", { from: "absent", to: "stopped" }),
  cloneInto: { command: "clone", args: "seed dev", from: "absent", to: "running" },
  // It looks at its source once before it waits for it.
  cloneFrom: {
    command: "clone",
    args: "dev copy --start=false",
    from: "running",
    refusal: /partly deleted/,
  },
  backup: onDev("backup", "dev.backup"),
  rotate: onDev("rotate", "--grace-period 0"),
  repair: onDev("store repair", "", { from: "stopped", refusal: /stop it first/ }),
  build: onDev("image build", "box -t box:local"),
  import: onDev("image import", "app.tar"),
  load: onDev("image load", `--from docker ${IMAGE}`),
  pull: onDev("image pull", IMAGE, { refusal: /localhost:1/ }),
  rm: onDev("image rm", "spare:1", { refusal: /no such image|not found|no image/i }),
  prune: onDev("image prune"),
  sync: onDev("image sync"),
  partition: onDev("hosts partition", "none", refused(ONE_HOST)),
  netem: onDev("hosts netem", "none --rate 1mbit", refused(ONE_HOST)),
  powerOff: onDev("hosts stop", "none", refused(ONE_HOST)),
  powerOn: onDev("hosts start", "none", refused(ONE_HOST)),
  remove: onDev("machines remove", "none", refused(/no machine named/)),
  recover: onDev("machines recover", "", refused(/does not have several control plane/)),
  leave: onDev("leave", "", refused(/a cluster of its own/)),
  join: { command: "join", args: `--data-dir ${DEV}`, refusal: /of its own|needs a URL/ },
} as const satisfies Record<string, Line>;

export type LineName = keyof typeof lines;

/** The nth call of a system call by the command's main thread. */
export interface Step {
  call: string;
  nth: number;
  /** The call with its arguments, in the run that has listed the steps. */
  text: string;
}

export interface Pair {
  first: LineName;
  step: Step;
  second: LineName;
  /** Whether the first command is killed while it is paused. */
  isKilled?: boolean;
  hasPod?: boolean;
}

const CALLS = "flock rename renameat renameat2 mkdir mkdirat rmdir vfork kill connect".split(" ");
/** Later calls of one kind are the turns of a loop. */
const MAX_CALLS = 16;

const REFUSAL =
  /no cluster|is not running|already holds a cluster|has no objects|ended by another command/;
const AFTER_KILL = /partly deleted|has not finished|still starting|is in use by/;

const POD = `kubectl run web --image ${IMAGE} --image-pull-policy Never --command \
  --overrides '{"spec": {"terminationGracePeriodSeconds": 1}}' -- /busybox sleep 9999
  kubectl wait pod web --for=condition=Ready --timeout=120s`;

/**
 * Everything of a cluster that runs. The seed and the copy never do. A process that a refused
 * command has preloaded exits once it has loaded its code.
 */
const RUNNING_PARTS = `for i in $(seq 600); do pgrep -f -- '--preloa[d]' >/dev/null || break; sleep 0.05; done
  pgrep -af -- '--data-dir=/var/lib/kubun/clusters/de[v]' || true
  pgrep -a -x conmon -r S || true
  ip -o link | grep -vE '^[0-9]+: (lo|eth0)[:@]' || true
  ip netns; nft list tables; grep kubun/clusters /proc/mounts || true
  ls /run/kubun 2>/dev/null | grep -E '^[0-9a-f]{8}$' || true`;

const SET_UP = `mkdir box engine; cp $(command -v busybox) box
  kubun image build box -t ${IMAGE} --output app.tar
  cat >engine/docker <<END; chmod +x engine/docker
#!/bin/sh
case \\$1 in image) echo '[{"Id": "sha256:${"1".repeat(64)}"}]' ;; save) cat $PWD/app.tar ;; esac
END
  kubun up --name seed --detach; kubun down --name seed; kubun backup seed.backup --name seed`;

const commandLine = ({ command, args }: Line): string => `kubun ${command} ${args}`;

function preparation({ from }: Line, hasPod = false): string {
  if (from === "absent") return "";
  return `${UP}; kubun image import app.tar --name dev
    kubun image import app.tar -t spare:1 --name dev
    ${hasPod ? POD : ""}
    ${from === "stopped" ? "kubun down --name dev" : ""}`;
}

function script({ first, step, second, isKilled }: Pair): string {
  const inject = `-e trace=${step.call} -e inject=${step.call}:signal=SIGSTOP:when=${step.nth}`;
  // Each command writes its PID first, and its exit code last.
  const start = (name: string, prefix: string, line: Line): string =>
    `(set +e; ${prefix} sh -c 'echo $$ >${name}.pid; exec ${commandLine(line)}' >${name}.log 2>&1
      echo $? >${name}.code) &`;
  return `rm -f first.* second.* trace; touch trace second.log
    ${start("first", `strace -o trace ${inject}`, lines[first])}
    until grep -q 'stopped by SIGSTOP' trace || [ -e first.code ]; do sleep 0.01; done
    kubun list >/dev/null; kubun config --name dev >/dev/null 2>&1 || true
    ${start("second", "", lines[second])}
    # The first may also be paused with a lock that is held only for a write.
    for i in $(seq 1000); do
      if [ -e second.code ] || grep -q 'waiting for' second.log || grep -q -- '->' /proc/locks
      then break; fi
      sleep 0.02
    done
    kill -${isKilled ? "KILL" : "CONT"} $(cat first.pid) 2>/dev/null || true; wait`;
}

/** A host on which pairs are played, one after the other. */
export class PairHost implements AsyncDisposable {
  readonly #network: TestNetwork;
  readonly #host: TestHost;
  readonly #steps = new Map<LineName, Step[]>();

  private constructor(network: TestNetwork, host: TestHost) {
    this.#network = network;
    this.#host = host;
  }

  static async create(): Promise<PairHost> {
    const network = await TestNetwork.create();
    await using cleanup = new AsyncDisposableStack();
    cleanup.use(network);
    const host = await network.host("one");
    host.install(process.env.KUBUN_PROGRAM ? [process.env.KUBUN_PROGRAM] : program);
    await host.sh(SET_UP);
    cleanup.move();
    return new PairHost(network, host);
  }

  #run(text: string): Promise<Result> {
    const command = ["sh", "-ec", `PATH=$PWD/engine:$PATH\n${text}`];
    return this.#host.run(command, { timeout: PAIR_TIMEOUT / 2 });
  }

  async #succeed(text: string, history = ""): Promise<string> {
    const { code, stdout, stderr } = await this.#run(text);
    expect(code, `${text}\n${stdout}${stderr}\n${history}`).toBe(0);
    return stdout;
  }

  /** Runs the line undisturbed, once. */
  async stepsOf(name: LineName): Promise<Step[]> {
    const known = this.#steps.get(name);
    if (known) return known;
    const line = lines[name];
    const trace = await this.#succeed(`{ ${preparation(line) || ":"}
      strace -o trace -e trace=${CALLS.map((call) => `?${call}`)} ${commandLine(line)}; } >&2
      cat trace`);
    await this.#expectPurgeLeavesNothing(commandLine(line));
    const counts = new Map<string, number>();
    const steps = [...trace.matchAll(/^(\w+)\(.*/gm)].map(([text, call = ""]) => {
      counts.set(call, (counts.get(call) ?? 0) + 1);
      return { call, nth: counts.get(call)!, text };
    });
    this.#steps.set(
      name,
      steps.filter(({ nth }) => nth <= MAX_CALLS),
    );
    return this.#steps.get(name)!;
  }

  async #resultOf(name: string): Promise<{ code: number; output: string }> {
    const read = (suffix: string) => Bun.file(`${this.#host.home}/${name}.${suffix}`).text();
    return { code: Number(await read("code")), output: await read("log") };
  }

  async #state(): Promise<string> {
    return (
      /^dev .*?\b(running|stopped|deleting|orphaned|missing|unknown)\b/m.exec(
        await this.#succeed("kubun list"),
      )?.[1] ?? "absent"
    );
  }

  async #expectPurgeLeavesNothing(history: string): Promise<void> {
    const left = await this.#succeed(
      `{ kubun down --name dev --purge; kubun down --name copy --purge; } >&2
      rm -f dev.backup*
      ${RUNNING_PARTS}
      ls /var/lib/kubun/clusters | grep -vx seed || true
      grep kubun-dev ~/.kube/config || true`,
      history,
    );
    expect(left, history).toBe("");
    expect(await this.#state(), history).toBe("absent");
  }

  async play(pair: Pair): Promise<void> {
    const [first, second]: Line[] = [lines[pair.first], lines[pair.second]];
    await this.#succeed(preparation(first!, pair.hasPod));
    await this.#succeed(script(pair));
    const results = [await this.#resultOf("first"), await this.#resultOf("second")];
    const history = [first!, second!]
      .map(
        (line, i) => `${commandLine(line)}: exit code ${results[i]!.code}\n${results[i]!.output}`,
      )
      .concat(JSON.stringify(pair))
      .join("\n");
    try {
      for (const [i, line] of [first!, second!].entries()) {
        const { code, output } = results[i]!;
        expect(output, history).not.toMatch(RAW_ERROR);
        const reasons = [REFUSAL, line.refusal, pair.isKilled ? AFTER_KILL : undefined];
        const isExcused = (pair.isKilled && i === 0) || reasons.some((each) => each?.test(output));
        if (!isExcused) expect(code, history).toBe(0);
      }
      // What a killed command has begun may still go on, or waits for the next command.
      if (!pair.isKilled)
        await this.#expectState(
          [first!, second!].filter((_, i) => results[i]!.code === 0),
          first!,
          history,
        );
    } finally {
      await this.#expectPurgeLeavesNothing(history);
    }
  }

  /** The cluster is as `list` says, and as one order of the commands that succeeded leaves it. */
  async #expectState(succeeded: readonly Line[], { from }: Line, history: string): Promise<void> {
    const after = (order: readonly Line[]): string | undefined =>
      order.reduce(
        (state, { command, to = state }) => (command === "down" && state === "absent" ? state : to),
        from,
      );
    const possible = [after(succeeded), after(succeeded.toReversed())];
    // A start that a stop has ended may have created the cluster.
    if (history.includes("ended by another command")) possible.push("stopped");
    const state = await this.#state();
    expect(possible, history).toContain(state);
    if (state === "running") await this.#succeed("kubun status --name dev", history);
    else expect(await this.#succeed(RUNNING_PARTS), history).toBe("");
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#network[Symbol.asyncDispose]();
  }
}

const names = Object.keys(lines) as LineName[];

/** The lines that have work to do, and so have steps. */
export const firstLines: readonly LineName[] = names.filter((name) => (lines[name] as Line).from);

/** Every other line. Two that differ only in the cluster's state are the same second. */
export const secondLinesFor = (first: LineName): LineName[] =>
  names.filter(
    (name) => name !== "create" && commandLine(lines[name]) !== commandLine(lines[first]),
  );

// Plays steps on machines of their own, checks the model after each, and reports a failure as a
// shell script.

import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { eventually } from "../../../../src/testing/until.ts";
import { TestNetwork } from "../hosts.ts";
import { root } from "../tools.ts";
import { where } from "./api.ts";
import {
  awaitRestoredVolumes,
  checkClusters,
  checkKubectl,
  checkList,
  checkNodes,
  checkPodNetwork,
  checkStatus,
  checkVolumeData,
} from "./checks.ts";
import { start, stop } from "./cluster-actions.ts";
import { Machine } from "./machine.ts";
import { Model } from "./model.ts";
import { type Action, type Fault, remedyIn, Step, type World } from "./step.ts";
import { writeEverywhere } from "./writes.ts";

const LOG_LINES = 15;

const comment = (text: string): string => text.trim().replace(/^/gm, "# ");

function saveScript(name: string, lines: readonly string[]): string {
  const file = join(root, `.cache/test-logs/sequence-${name}.sh`);
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(
    file,
    `${readFileSync(join(import.meta.dirname, "prelude.sh"), "utf8")}${lines.join("\n")}\n`,
    { mode: 0o755 },
  );
  return file;
}

export class Sequence implements World {
  readonly model = new Model();
  readonly names: readonly string[];
  readonly #network: TestNetwork;
  readonly #machines = new Map<string, Machine>();
  readonly #script: string[] = [];
  /** Which nodes ran in which cluster when that was last checked. */
  #layout = "";

  private constructor(network: TestNetwork, names: readonly string[]) {
    this.#network = network;
    this.names = names;
  }

  /**
   * Runs `steps`, and then deletes all clusters. A failure replaces the script of the last one with
   * this title.
   */
  static async play(
    title: string,
    names: readonly string[],
    steps: (sequence: Sequence) => Promise<void>,
  ): Promise<void> {
    await using network = await TestNetwork.create();
    const sequence = new Sequence(network, names);
    try {
      await steps(sequence);
      await sequence.#finish();
    } catch (error) {
      const { message } = error as Error;
      const file = saveScript(title, [
        ...sequence.#script,
        "",
        comment(`FAILED: ${message}`),
        ...sequence.#logs(),
      ]);
      throw new Error(`${message}\n${file} repeats it.`, { cause: error });
    }
  }

  async machine(name: string): Promise<Machine> {
    if (!this.#machines.has(name))
      this.#machines.set(name, await Machine.boot(this.#network, name, this.#script));
    return this.#machines.get(name)!;
  }

  /**
   * Takes one of the possible actions, and returns its name. A seed ranks the actions, so it keeps
   * its meaning when earlier steps are dropped.
   */
  async choose(
    actions: Record<string, Action>,
    seed: number,
    fault: Fault | undefined,
  ): Promise<string | undefined> {
    const step = new Step(this, seed, fault);
    const [best] = Object.entries(actions)
      .map(([name, { weight, choices }]) => ({
        name,
        rank: step.random() ** (1 / weight),
        ways: choices(this),
      }))
      .filter(({ ways }) => ways.length > 0)
      .sort((a, b) => b.rank - a.rank);
    if (best) await this.step(best.name, step.pick(best.ways), step);
    return best?.name;
  }

  async step<T>(
    title: string,
    act: (step: Step) => Promise<T>,
    step = new Step(this, 0),
  ): Promise<T> {
    const { model } = this;
    this.#script.push("", comment(title));
    const processes = (): string =>
      model.parts.map((part) => `${where(part)} ${part.pid} ${[...part.cluster.nodes]}`).join();
    const before = processes();
    const result = await act(step);
    model.settle();
    await checkClusters(model);
    await this.#checkNodesIfMoved();
    const { subject } = step;
    // After a backup or a token, these two would take more CPU time than the step.
    const hasChanged = processes() !== before;
    if (subject && hasChanged) await checkList(model, subject.machine);
    const target = model.parts.find((part) => subject && where(part) === where(subject));
    const witness = step.pick(
      model.parts.filter(({ machine, isRunning }) => isRunning && machine !== subject?.machine),
    );
    for (const part of [target, witness])
      if (part && (hasChanged || step.hasFailed)) await checkStatus(model, part);
    await awaitRestoredVolumes(model);
    await writeEverywhere(model);
    // Every member has then applied the writes, so that a recovery may lose none.
    if (this.#machines.size > 1) await checkClusters(model);
    checkVolumeData(model);
    return result;
  }

  async #checkNodesIfMoved(): Promise<void> {
    const joined = this.model.parts.filter(({ role }) => role !== "first");
    const lineages = new Set(joined.map(({ cluster }) => cluster.lineage));
    const related = this.model.parts.filter(
      ({ isRunning, cluster }) => isRunning && lineages.has(cluster.lineage),
    );
    const layout = related.map((part) => `${where(part)} ${part.cluster.generation}`).join();
    // A node can only go astray to a cluster with the same CA.
    if (layout !== this.#layout && related.some(({ cluster }) => cluster.generation > 0))
      await Promise.all([checkNodes(this.model), checkPodNetwork(this.model)]);
    this.#layout = layout;
  }

  async #finish(): Promise<void> {
    const { model } = this;
    const step = new Step(this, 0);
    this.#script.push(
      "",
      comment("the end: stopped clusters still have their data, and deleting all leaves nothing"),
    );
    for (const machine of this.#machines.values()) await machine.switchOn();
    for (const part of model.parts)
      if (!part.isRunning && this.names.length === 1) await start(step, part);
    await checkClusters(model);
    for (const server of model.servers.slice(-1)) await checkKubectl(server);
    for (const part of model.parts)
      if (part.isRunning && part.cluster.members.size > 1) await stop(step, part);
    for (const part of model.parts) {
      const result = await step.run(part, `kubun down --purge ${part.flag}`, {
        mayFail: /shares a control plane/,
      });
      if (result.code !== 0) await step.run(part, `${remedyIn(result, "leave")} --force --purge`);
      model.delete(part);
      checkVolumeData(model);
    }
    for (const machine of this.#machines.values()) {
      await checkList(model, machine);
      await eventually(async () => {
        const left = (await machine.changes()).filter(
          (line) => !model.lasting.some(({ path }) => path === line),
        );
        assert(left.length === 0, `${machine.name} is not as it was: ${left.join(", ")}`);
      });
    }
  }

  #logs(): string[] {
    return this.model.parts.flatMap((part) => {
      const lines = part.machine.read(`${part.dir}/log/kubun.log`)?.split("\n") ?? [];
      return [
        "",
        comment([`The log of ${where(part)} ends with:`, ...lines.slice(-LOG_LINES)].join("\n")),
      ];
    });
  }
}

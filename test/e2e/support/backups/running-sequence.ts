// Runs a generated sequence of changes, losses and restores on a running cluster of two machines.
// After a restore that exits with 0, what was asked for equals the backup, and nothing else has
// changed. The exceptions are those of the manual: a namespace's existing objects stay as they are.
import { readdirSync } from "node:fs";
import { join } from "node:path";
import type { KubeObject } from "../../../../src/api/object.ts";
import { type Result, until } from "../cluster.ts";
import type { TestHost } from "../hosts.ts";
import { Admin } from "../joined.ts";
import {
  application,
  claimOn,
  definitionWith,
  type Item,
  LABEL,
  NAMESPACE,
} from "./application.ts";
import { pick, type Random, randomOf } from "./trees.ts";

const STEPS = 16;
const NODES = ["one", "two"];
const KUBECTL = `kubectl --context kubun-shop -n ${NAMESPACE}`;
const DEFINITION = definitionWith("").name;

/** The API server's settings, in a file that names another. */
const WRITE_SETTINGS = `mkdir -p settings/plugins
  echo '{apiVersion: apiserver.config.k8s.io/v1, kind: AdmissionConfiguration,
    plugins: [{name: PodSecurity, path: plugins/pods.yaml}]}' >settings/admission.yaml
  echo '{apiVersion: pod-security.admission.config.k8s.io/v1, kind: PodSecurityConfiguration}' \
    >settings/plugins/pods.yaml`;

/** By name, the content of each object as JSON. */
type Objects = Map<string, string>;

export class RunningSequence {
  /** The steps, and among them the broken rules, which start with "!". */
  readonly log: string[] = [];
  readonly #random: Random;
  readonly #first: TestHost;
  readonly #worker: TestHost;
  readonly #items: Item[];
  #saved: Objects = new Map();
  /** By node, the content of its volume. */
  readonly #data = new Map<string, string>();
  #savedData = new Map<string, string>();

  constructor(seed: number, first: TestHost, worker: TestHost) {
    this.#random = randomOf(seed);
    this.#first = first;
    this.#worker = worker;
    this.#items = application(NODES, join(first.home, "written"));
  }

  async run(): Promise<void> {
    await this.#setUp();
    // Each of the slow steps runs once, at any time.
    const slow = [() => this.#restoreCluster(), () => this.#restoreBeside()];
    const steps: (() => Promise<void>)[] = Array.from({ length: STEPS }, (_, i) =>
      i % 4 === 3 ? () => this.#restoreNamespace() : () => this.#damage(),
    );
    for (const step of slow) steps.splice(Math.floor(this.#random() * STEPS), 0, step);
    for (const step of steps) await step();
  }

  async #setUp(): Promise<void> {
    const first = this.#first;
    await first.sh(`${WRITE_SETTINGS}; mkdir -m 777 written
      kubun up --name shop --detach --bind-address 0.0.0.0 \
        --apiserver-arg admission-control-config-file=settings/admission.yaml`);
    await this.#worker.sh(await new Admin(first).joinLine());
    await first.sh(
      `kubectl create namespace ${NAMESPACE}; kubectl wait --for condition=Ready nodes --all`,
    );
    const [definition, ...others] = this.#items;
    await this.#apply([definition!]);
    await this.#apply(others);
    for (const node of NODES) await this.#write(node);
    await first.sh(
      `${KUBECTL} rollout status deployment writer; kubun backup shop.backup --name shop`,
    );
    this.#saved = await this.#objects();
    this.#savedData = new Map(this.#data);
  }

  #broken(rule: string, detail = ""): void {
    this.log.push(`! ${rule}: ${detail.trim().replaceAll("\n", " ").slice(0, 300)}`);
  }

  async #apply(items: readonly Item[]): Promise<void> {
    await this.#first.sh(
      `${KUBECTL} apply --server-side --force-conflicts -f -
      ${KUBECTL} wait --for condition=Established ${DEFINITION}`,
      {
        stdin: JSON.stringify({
          apiVersion: "v1",
          kind: "List",
          items: items.map((each) => each.object),
        }),
      },
    );
  }

  async #objects(kubectl = KUBECTL): Promise<Objects> {
    const kinds = new Set(this.#items.map(({ object }) => object.kind!)).difference(
      new Set(["Till"]),
    );
    const get = `${kubectl} get -l ${LABEL} -o jsonpath='{range .items[*]}{@}{"\\n"}{end}'`;
    const lines = await this.#first.sh(`${get} pvc,${[...kinds].join()}
      if ${kubectl} get ${DEFINITION} >/dev/null; then ${get} tills.v1.example.com; fi`);
    return new Map(
      lines
        .split("\n")
        .filter(Boolean)
        .map((line) => {
          const {
            metadata,
            status: _,
            ...rest
          } = JSON.parse(line) as KubeObject & { status: never };
          const content = JSON.stringify([metadata.labels, rest]);
          return [`${rest.kind!.toLowerCase()}/${metadata.name}`, content];
        }),
    );
  }

  #inDatabase(node: string, code: string, kubectl = KUBECTL): Promise<string> {
    const exec = () => this.#first.sh(`${kubectl} exec db-${node}-0 -- bun -p "${code}"`);
    return until(`the database of ${node}`, exec, { productDelay: 60_000 });
  }

  async #write(node: string): Promise<void> {
    const text = `${node}-${this.log.length}`;
    this.log.push(`write ${text}`);
    await this.#inDatabase(node, `fs.writeFileSync('/data/table', '${text}')`);
    this.#data.set(node, text);
  }

  async #checkData(node: string, expected: string, kubectl = KUBECTL): Promise<void> {
    const code = "fs.existsSync('/data/table') && fs.readFileSync('/data/table', 'utf8')";
    const found = (await this.#inDatabase(node, code, kubectl)).trim();
    if (found !== expected) this.#broken("a volume has other data", `${found} for ${expected}`);
    if (kubectl === KUBECTL) this.#data.set(node, found);
  }

  async #damage(): Promise<void> {
    const live = await this.#objects();
    const roll = this.#random();
    const node = pick(this.#random, NODES);
    const name = pick(this.#random, this.#items).name;
    let command = `delete --ignore-not-found ${name}`;
    if (roll < 0.1 && live.has(`statefulset/db-${node}`)) return await this.#write(node);
    if (roll < 0.22 && live.has(DEFINITION)) {
      this.log.push("rename the CRD's field");
      return await this.#apply([definitionWith("amount")]);
    }
    if (roll < 0.3) command = `label --overwrite ${name} changed=${this.log.length}`;
    else if (roll < 0.45)
      command = `delete --ignore-not-found statefulset/db-${node} ${claimOn(node)}`;
    else if (roll < 0.6) command = `delete --ignore-not-found namespace ${NAMESPACE}`;
    else if (roll < 0.75)
      command = `delete --ignore-not-found ${
        pick(
          this.#random,
          this.#items.filter((each) => each.isOutside),
        ).name
      }`;
    if (command.endsWith(name) || command.includes("changed=")) if (!live.has(name)) return;
    this.log.push(command);
    await this.#first.sh(`${KUBECTL} ${command}`);
  }

  /** The objects with all that they need, as far as it is missing. */
  #withNeeds(names: readonly string[], live: Objects): Set<string> {
    const all = new Set(names);
    for (const name of all)
      for (const need of this.#items.find((each) => each.name === name)?.needs ?? [])
        if (!live.has(need)) all.add(need);
    return all;
  }

  #isOutside(name: string): boolean {
    return this.#items.some((each) => each.name === name && each.isOutside);
  }

  #restore(...args: string[]): Promise<Result> {
    const command = ["kubun", "restore", "shop.backup", "-n", NAMESPACE, ...args];
    return this.#first.run(command, { timeout: 180_000 });
  }

  async #restoreNamespace(): Promise<void> {
    const before = await this.#objects();
    const label = `${KUBECTL} get namespace ${NAMESPACE} --ignore-not-found --show-labels`;
    const namespace = await this.#first.sh(label);
    const isWhole = namespace === "" || namespace.includes("kubun.dev/restoring");
    const inside = [...this.#saved.keys()].filter((name) => !this.#isOutside(name));
    const missing = [...this.#saved.keys()].filter((name) => !before.has(name));
    const named = missing.length > 0 ? [pick(this.#random, missing)] : [];
    const outside = missing.filter((name) => this.#isOutside(name));
    const args = pick(this.#random, [[], [], named, named, ["--all"], ["--all", ...outside]]);
    const isAll = args.includes("--all") || (args.length === 0 && isWhole);
    const asked = [...(isAll ? inside : []), ...args.filter((each) => each !== "--all")];
    const wanted = this.#withNeeds(asked, before);

    await this.#restore(...args, "--dry-run");
    if (!Bun.deepEquals(await this.#objects(), before)) this.#broken("a dry run changes objects");
    const { code, stdout, stderr } = await this.#restore(...args);
    this.log.push(`restore the namespace ${args.join(" ")}: exit code ${code}`);
    const after = await this.#objects();
    const isListed = (name: string): boolean =>
      new RegExp(`^  ${name.replace("/", "\\S*/")}$`, "m").test(stdout);
    for (const [name, content] of after) {
      if (before.has(name)) {
        if (before.get(name) !== content) this.#broken("an existing object has changed", name);
      } else if (!wanted.has(name)) this.#broken("an object came back unasked", name);
      else if (!isListed(name)) this.#broken("an object came back unnamed", name);
    }
    const differs = (name: string): boolean =>
      !before.has(name) && after.get(name) !== this.#saved.get(name);
    const lacked = [...wanted].filter(differs);
    if (code === 0 && lacked.length > 0)
      this.#broken("an incomplete restore succeeds", `${lacked}`);
    if (code !== 0 && asked.length > 0 && lacked.length === 0)
      this.#broken("a whole restore fails", stderr);
    for (const name of code === 0 ? [] : lacked) {
      const [kind, own] = name.split("/");
      if (!new RegExp(`${kind}\\S*[/ ]${own}`, "i").test(stderr) && this.#isOutside(name))
        this.#broken("a failure does not name what is missing", `${name}: ${stderr}`);
    }
    for (const node of NODES) {
      if (!before.has(claimOn(node))) this.#data.set(node, this.#savedData.get(node)!);
      if (after.has(`statefulset/db-${node}`)) await this.#checkData(node, this.#data.get(node)!);
    }
  }

  /** The first machine loses the cluster and its settings' files, and the worker stays. */
  async #restoreCluster(): Promise<void> {
    const first = this.#first;
    const hasNewer = (await this.#objects()).has("statefulset/db-two");
    if (hasNewer) await this.#write("two");
    this.log.push("restore the cluster");
    await first.sh(`kubun down --name shop --purge --grace-period 0; rm -rf settings
      kubun restore shop.backup --name shop`);
    const up = ["kubun", "up", "--name", "shop", "--detach"];
    const { code, stdout, stderr } = await first.run(up);
    if (code !== 0) {
      this.#broken("a restored cluster does not start", stderr);
      await first.sh(`${WRITE_SETTINGS}; ${up.join(" ")}`);
    }
    const status = async () => (await first.run(["kubun", "status", "--name", "shop"])).stdout;
    const waits = (output: string): boolean => output.includes("waits for their nodes");
    if (code === 0 && !waits(stdout + stderr) && waits(await status()))
      this.#broken("up is silent about a volume that still waits", stdout + stderr);
    await until("the delivery", async () => !waits(await status()), { productDelay: 90_000 });
    const after = await this.#objects();
    for (const [name, content] of this.#saved)
      if (after.get(name) !== content) this.#broken("a restored cluster differs", name);
    const newer = this.#data.get("two");
    for (const node of NODES) await this.#checkData(node, this.#savedData.get(node)!);
    const [, path] = /(\S+) on node two/.exec(await status()) ?? [];
    if (hasNewer && (!path || (await this.#worker.sh(`cat ${path}/table`)) !== newer))
      this.#broken("newer data is not set aside and named", await status());
    // Now the worker has a volume to damage.
    if (!hasNewer) await this.#restoreCluster();
  }

  /** Restores the namespace into a second cluster of the first machine. */
  async #restoreBeside(): Promise<void> {
    this.log.push("restore the namespace into another cluster");
    const first = this.#first;
    const kubectl = KUBECTL.replace("kubun-shop", "kubun-other");
    await first.sh("kubun up --name other --detach");
    const outside = this.#items.filter((each) => each.isOutside).map(({ object }) => object);
    await first.sh(`${kubectl} create -f -`, {
      stdin: JSON.stringify({ apiVersion: "v1", kind: "List", items: outside }),
    });
    const files = readdirSync(join(first.home, "written")).length;
    const { code, stderr } = await this.#restore("--name", "other");
    if (code !== 0) this.#broken("a whole restore fails", stderr);
    const hasWritten = (): boolean => readdirSync(join(first.home, "written")).length > files;
    const isHeld = async () => (await first.sh(`${kubectl} get events`)).includes("HeldBack");
    await until("the writer", async () => hasWritten() || (await isHeld()), {
      productDelay: 60_000,
    });
    if (!(await isHeld())) this.#broken("a copy writes to its source's data");
    const copy = await this.#objects(kubectl);
    if (!copy.get("cronjob/report")?.includes('"suspend":true'))
      this.#broken("a copy runs its source's CronJob");
    const portIn = (objects: Objects) => /"nodePort":\d+/.exec(objects.get("service/web")!)![0];
    if (portIn(copy) === portIn(this.#saved)) this.#broken("a copy takes its source's node port");
    await this.#checkData("two", this.#savedData.get("two")!, kubectl);
    await first.sh("kubun down --name other --purge --grace-period 0");
  }
}
